package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/loopfs"
)

// ClusterConfig configures a Cluster. The first four fields are required.
type ClusterConfig struct {
	// Binary is the path of the catena binary.
	Binary string
	// Work is a directory on a real disk. Close removes all that the cluster has put there.
	Work string
	// Logs is a directory that receives the output of each daemon, and the faults in harness.log.
	Logs string
	// Nodes describes the nodes. The first one founds the cluster.
	Nodes []Spec
	// DiskSizes has the sizes that the stores' file systems get in turn. Their files are sparse. The default is 6 GiB.
	DiskSizes []int64
	// DiskCommand, if set, provides the disks, as in loopfs.NewExternal. It excludes DirectIO.
	DiskCommand string
	// DirectIO makes the disks bypass the page cache of their files. The file system of Work must support that.
	DirectIO bool
	// Args are further arguments of every daemon.
	Args []string
}

// factor is the replication factor.
const factor = 3

// bucketCount is large enough for most tablets to get a bucket.
const bucketCount = 16

// Cluster is a running cluster.
type Cluster struct {
	Nodes   []*Node
	Buckets []string

	cfg       ClusterConfig
	id        chain.ClusterID
	dir       string
	network   *Network
	transport *http.Transport
	log       *os.File
	// created and disks also have those that were retired or have failed.
	created []*Node
	disks   []*Disk
	loops   []*loopfs.FS
	// filtering has the nodes that drop packets.
	filtering []*Node
}

// NewCluster creates the hosts of a cluster. It starts no daemon. A process can have one cluster at a time.
func NewCluster(ctx context.Context, cfg ClusterConfig) (*Cluster, error) {
	c := &Cluster{cfg: cfg, dir: filepath.Join(cfg.Work, "cluster"), transport: &http.Transport{MaxIdleConnsPerHost: 32, DisableCompression: true}}
	if err := c.create(ctx); err != nil {
		return nil, errors.Join(err, c.Close(ctx))
	}
	return c, nil
}

// memDir is a tmpfs for the files of namespaces and clocks. It records every access.
func (c *Cluster) memDir() string { return filepath.Join(c.dir, "mem") }

func (c *Cluster) create(ctx context.Context) (err error) {
	if err := errors.Join(os.MkdirAll(c.memDir(), 0o755), os.MkdirAll(c.cfg.Logs, 0o755)); err != nil {
		return err
	}
	if c.log, err = c.openLog("harness"); err != nil {
		return err
	}
	if c.network, err = NewNetwork(ctx, c.memDir()); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", c.memDir(), "tmpfs", unix.MS_STRICTATIME, ""); err != nil {
		return fmt.Errorf("harness: mount %s: %w", c.memDir(), err)
	}
	for _, spec := range c.cfg.Nodes {
		if _, err := c.AddNode(ctx, spec); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) openLog(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(c.cfg.Logs, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}

// Logf adds a line to harness.log.
func (c *Cluster) Logf(format string, args ...any) {
	fmt.Fprintf(c.log, "%s %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// Close kills the daemons and removes the hosts with their disks. The logs stay.
func (c *Cluster) Close(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	c.killAll()
	c.transport.CloseIdleConnections()
	var errs []error
	for _, d := range c.disks {
		errs = append(errs, d.Unmount(ctx))
	}
	for _, loop := range c.loops {
		errs = append(errs, loop.Remove(ctx))
	}
	for _, n := range c.created {
		errs = append(errs, n.log.Close())
	}
	if c.network != nil {
		errs = append(errs, c.network.Close(ctx), unix.Unmount(c.memDir(), 0))
	}
	return errors.Join(append(errs, c.log.Close(), os.RemoveAll(c.dir))...)
}

// killAll suspends all daemons before it kills them, so that none reacts to the end of another.
func (c *Cluster) killAll() {
	for _, n := range c.created {
		if p, err := n.running(); err == nil {
			_ = unix.Kill(p.Pid(), unix.SIGSTOP) // it may just have ended
		}
	}
	for _, n := range c.created {
		if p := n.swap(nil); p != nil {
			p.Kill()
		}
	}
}

// Found starts the first node.
func (c *Cluster) Found(ctx context.Context) error {
	first := c.Nodes[0]
	if err := first.Start(); err != nil {
		return err
	}
	if first.Command != RoleServer {
		// It is not ready before the cluster has stores.
		return nil
	}
	return first.WaitReady(ctx)
}

// Grow joins the other nodes, and waits until every chain has three members.
func (c *Cluster) Grow(ctx context.Context) error {
	if err := c.Join(ctx, c.Nodes[1:]...); err != nil {
		return err
	}
	if err := c.Poll(ctx, "the factor is set", time.Minute, c.setFactor); err != nil {
		return err
	}
	return c.WaitSettled(ctx)
}

// setFactor raises the factor, since a cluster that began with one store has a factor of 1.
func (c *Cluster) setFactor(ctx context.Context) error {
	st, n, err := c.status(ctx)
	if err == nil && st.Factor != factor {
		_, err = adminapi.OpFactor.Call(ctx, n.Admin(), adminapi.FactorRequest{From: st.Factor, To: factor})
	}
	return err
}

// MakeBuckets creates c.Buckets through the first gateway.
func (c *Cluster) MakeBuckets(ctx context.Context) error {
	for i := range bucketCount {
		name := fmt.Sprintf("bucket%02d", i)
		err := c.Poll(ctx, "a bucket is created", time.Minute, func(ctx context.Context) error { return c.Gateways()[0].MakeBucket(ctx, name) })
		if err != nil {
			return err
		}
		c.Buckets = append(c.Buckets, name)
	}
	return nil
}

// Select returns the nodes for which keep returns true.
func (c *Cluster) Select(keep func(*Node) bool) (nodes []*Node) {
	for _, n := range c.Nodes {
		if keep(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// WithCommand returns the nodes with the given subcommand.
func (c *Cluster) WithCommand(command string) []*Node {
	return c.Select(func(n *Node) bool { return n.Command == command })
}

// Gateways returns a client for each node that serves S3.
func (c *Cluster) Gateways() (all []load.Gateway) {
	for _, n := range c.Select((*Node).HasGateway) {
		all = append(all, n.Gateway())
	}
	return all
}

// CloseIdleConnections closes those of the clients that Gateways returns.
func (c *Cluster) CloseIdleConnections() { c.transport.CloseIdleConnections() }
