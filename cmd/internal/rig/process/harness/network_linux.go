package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// subnet begins every address. It is reserved for benchmarks (RFC 2544).
const subnet = "198.18.0."

// BridgeIP is the address at which all hosts reach the isolated process.
const BridgeIP = subnet + "1"

// Network is a bridge in the network namespace of an isolated process. The process reaches every
// host through it, also while hosts cannot reach each other.
type Network struct {
	dir   string
	hosts []*Host
	// last is the last byte of the newest address. No address is used twice.
	last int
}

// Host is a network namespace with one address on the bridge.
type Host struct {
	Name, IP string
	// file keeps the namespace alive.
	file string
}

// NewNetwork creates the bridge. dir receives a file for each host. It refuses to work outside
// RunIsolated, so that it never changes the machine's network.
func NewNetwork(ctx context.Context, dir string) (*Network, error) {
	if !IsIsolated() {
		return nil, errNotIsolated
	}
	err := feed(ctx, "link set lo up\nlink add name bridge0 type bridge\naddress add "+BridgeIP+"/24 dev bridge0\nlink set bridge0 up\n",
		"ip", "-batch", "-")
	if err != nil {
		return nil, err
	}
	return &Network{dir: dir, last: 1}, nil
}

// AddHost creates a host. Its name may have at most 12 characters.
func (n *Network) AddHost(ctx context.Context, name string) (*Host, error) {
	h := &Host{Name: name, file: filepath.Join(n.dir, name+".netns")}
	if err := os.WriteFile(h.file, nil, 0o600); err != nil {
		return nil, err
	}
	if err := feed(ctx, "", "unshare", "--net="+h.file, "true"); err != nil {
		return nil, err
	}
	n.hosts = append(n.hosts, h)
	script := fmt.Sprintf("link add name to-%s type veth peer name eth0 netns %s\nlink set to-%[1]s master bridge0 up\n", name, h.file)
	if err := feed(ctx, script, "ip", "-batch", "-"); err != nil {
		return nil, err
	}
	return h, n.Readdress(ctx, h)
}

// Readdress replaces the address of a host with one that was never used.
func (n *Network) Readdress(ctx context.Context, h *Host) error {
	n.last++
	h.IP = subnet + strconv.Itoa(n.last)
	script := "link set lo up\naddress flush dev eth0\naddress add " + h.IP + "/24 dev eth0\nlink set eth0 up\n"
	return feed(ctx, script, h.Wrap("ip", "-batch", "-")...)
}

// Close removes the hosts and the bridge.
func (n *Network) Close(ctx context.Context) error {
	var errs []error
	for _, h := range n.hosts {
		// The kernel removes the interfaces of a namespace only later, and the next network needs their names.
		errs = append(errs, feed(ctx, "", "ip", "link", "delete", "to-"+h.Name), feed(ctx, "", "umount", h.file))
	}
	return errors.Join(append(errs, feed(ctx, "", "ip", "link", "delete", "bridge0"))...)
}

// Wrap returns a command line that runs the given one on the host, with the same process id.
func (h *Host) Wrap(args ...string) []string {
	return append([]string{"nsenter", "--net=" + h.file}, args...)
}

// Drop selects packets that a host discards when they arrive. The sender gets no error.
type Drop struct {
	From *Host
	// Port limits the rule to packets for this TCP port. The host can then still open connections to
	// From. 0 means all packets.
	Port int
}

// SetDrops replaces the rules of a host atomically.
func (h *Host) SetDrops(ctx context.Context, drops []Drop) error {
	var b strings.Builder
	b.WriteString("*filter\n")
	for _, d := range drops {
		fmt.Fprintf(&b, "-A INPUT -s %s", d.From.IP)
		if d.Port != 0 {
			fmt.Fprintf(&b, " -p tcp --dport %d", d.Port)
		}
		b.WriteString(" -j DROP\n")
	}
	b.WriteString("COMMIT\n")
	return feed(ctx, b.String(), h.Wrap("iptables-restore")...)
}

// Dropped returns the number of packets that the current rules have discarded.
func (h *Host) Dropped(ctx context.Context) (packets int, err error) {
	args := h.Wrap("iptables", "-nvxL", "INPUT")
	out, err := Output(exec.CommandContext(ctx, args[0], args[1:]...))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 2 && f[2] == "DROP" {
			n, err := strconv.Atoi(f[0])
			if err != nil {
				return 0, fmt.Errorf("harness: list rules of %s: %w", h.Name, err)
			}
			packets += n
		}
	}
	return packets, nil
}

// feed runs a command with the given standard input.
func feed(ctx context.Context, input string, args ...string) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	_, err := Output(cmd)
	return err
}
