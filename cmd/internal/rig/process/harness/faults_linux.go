package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"catena/chain/transport/retry"
)

// ErrNotFired is wrapped by the error of a fault that had no effect.
var ErrNotFired = errors.New("harness: fault never fired")

// Kill kills the daemon with SIGKILL and waits for its end.
func (n *Node) Kill() error {
	if _, err := n.running(); err != nil {
		return fmt.Errorf("harness: kill: %w", err)
	}
	n.c.Logf("kill %s", n.Name)
	n.swap(nil).Kill()
	return nil
}

// Stop stops the daemon with SIGTERM.
func (n *Node) Stop() error {
	if _, err := n.running(); err != nil {
		return fmt.Errorf("harness: stop: %w", err)
	}
	n.c.Logf("stop %s", n.Name)
	if err := n.swap(nil).Stop(40 * time.Second); err != nil {
		return fmt.Errorf("harness: stop %s: %w", n.Name, err)
	}
	return nil
}

// CutPower discards all that the stores have not synced, and kills the daemon. The disks are then mounted
// again.
func (n *Node) CutPower(ctx context.Context) error {
	if _, err := n.running(); err != nil {
		return fmt.Errorf("harness: power cut: %w", err)
	}
	n.c.Logf("cut the power of %s", n.Name)
	p := n.swap(nil)
	// A host without power cannot report the errors of its disks to the masters.
	err := syscall.Kill(p.Pid(), syscall.SIGSTOP)
	for _, d := range n.Disks {
		err = errors.Join(err, d.cutPower())
	}
	p.Kill()
	if err != nil {
		return err
	}
	for _, d := range n.Disks {
		err = errors.Join(err, d.remount(ctx))
	}
	return err
}

// Pause suspends the daemon with SIGSTOP for the given time.
func (n *Node) Pause(ctx context.Context, d time.Duration) error {
	p, err := n.running()
	if err != nil {
		return fmt.Errorf("harness: pause: %w", err)
	}
	n.c.Logf("pause %s for %s", n.Name, d.Round(time.Millisecond))
	if err := syscall.Kill(p.Pid(), syscall.SIGSTOP); err != nil {
		return err
	}
	retry.Pause(ctx, d)
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err == nil && !strings.Contains(string(stat), ") T ") {
		err = fmt.Errorf("%w: %s is not stopped: %.30s", ErrNotFired, n.Name, stat)
	}
	n.c.Logf("resume %s", n.Name)
	return errors.Join(err, syscall.Kill(p.Pid(), syscall.SIGCONT))
}

// JumpClock shifts the daemon's wall clock for the given time. The binary needs the build tag ClockTag.
func (n *Node) JumpClock(ctx context.Context, offset, d time.Duration) error {
	n.c.Logf("shift the clock of %s by %s for %s", n.Name, offset, d.Round(time.Millisecond))
	if err := n.writeClockOffset(offset); err != nil {
		return err
	}
	retry.Pause(ctx, d)
	var st unix.Stat_t
	if err := unix.Stat(n.clockFile(), &st); err != nil {
		return err
	}
	if st.Atim.Sec == unread.Unix() {
		return fmt.Errorf("%w: %s has not read its clock offset", ErrNotFired, n.Name)
	}
	n.c.Logf("restore the clock of %s", n.Name)
	return n.writeClockOffset(0)
}

// ClockTag is the build tag with which the daemon reads an offset of its clock from a file.
const ClockTag = "clockfaults"

// unread is the access time of a clock file that the daemon has not read.
var unread = time.Unix(1, 0)

func (n *Node) writeClockOffset(offset time.Duration) error {
	tmp := n.clockFile() + ".tmp"
	if err := os.WriteFile(tmp, strconv.AppendInt(nil, offset.Milliseconds(), 10), 0o600); err != nil {
		return err
	}
	if err := os.Chtimes(tmp, unread, time.Time{}); err != nil {
		return err
	}
	return os.Rename(tmp, n.clockFile())
}

// Cut is a partition between some nodes and all others. Packets vanish without an error. Clients
// still reach every node.
type Cut struct {
	Side []*Node
	// In drops what Side would receive, and Out what it sends.
	In, Out bool
	// Dials limits the cut to the connections that are opened in that direction, like a firewall.
	// Otherwise even a one-way cut soon stalls every TCP connection, because acknowledgements are lost.
	Dials bool
}

func (c Cut) String() string {
	var names []string
	for _, n := range c.Side {
		names = append(names, n.Name)
	}
	return fmt.Sprintf("%s (in %t, out %t, only dials %t)", strings.Join(names, "+"), c.In, c.Out, c.Dials)
}

// drops returns the rules of one node.
func (c Cut) drops(to *Node, all []*Node) (drops []Drop) {
	inside := map[*Node]bool{}
	for _, n := range c.Side {
		inside[n] = true
	}
	for _, from := range all {
		if c.In && inside[to] && !inside[from] || c.Out && inside[from] && !inside[to] {
			d := Drop{From: from.Host}
			if c.Dials {
				d.Port = PeerPort
			}
			drops = append(drops, d)
		}
	}
	return drops
}

// Partition applies a cut. The cluster can have only one at a time.
func (c *Cluster) Partition(ctx context.Context, cut Cut) error {
	c.Logf("partition %s", cut)
	for _, n := range c.Nodes {
		if drops := cut.drops(n, c.Nodes); drops != nil {
			if err := n.SetDrops(ctx, drops); err != nil {
				return err
			}
			c.filtering = append(c.filtering, n)
		}
	}
	return nil
}

// Reconnect ends the partition, and returns the number of packets that it has dropped.
func (c *Cluster) Reconnect(ctx context.Context) (dropped int, err error) {
	for _, n := range c.filtering {
		packets, err := n.Dropped(ctx)
		if err := errors.Join(err, n.SetDrops(ctx, nil)); err != nil {
			return 0, err
		}
		dropped += packets
	}
	c.filtering = nil
	c.Logf("reconnect after %d dropped packets", dropped)
	return dropped, nil
}

// Readdress assigns a new address to every host, and one other host as its seed. All
// daemons must be down.
func (c *Cluster) Readdress(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := c.network.Readdress(ctx, n.Host); err != nil {
			return err
		}
	}
	for i, n := range c.Nodes {
		n.join = c.Nodes[(i+1)%len(c.Nodes)].IP
	}
	return nil
}
