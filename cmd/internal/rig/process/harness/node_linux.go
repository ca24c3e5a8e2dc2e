package harness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

// The subcommands that a node can run.
const (
	RoleServer  = "server"
	RoleMaster  = "master"
	RoleObjectd = "objectd"
	RoleS3API   = "s3api"
)

// The ports of every node.
const s3Port, adminPort, PeerPort = 9000, 9001, 9002

// Spec describes a node to create.
type Spec struct {
	// Command is the subcommand of the daemon.
	Command string
	// Disks is the number of data directories. The default is 1, and a gateway has none.
	Disks int
}

// Node is a host with one daemon. Only one goroutine at a time may start it, stop it or inject a fault.
type Node struct {
	*Host
	// Command is the subcommand of the daemon.
	Command string
	// Disks has the data directories of the next start. A gateway has none.
	Disks []*Disk
	// Binary is the program of the next start. If Alone is set, that start has no --listen.
	Binary string
	Alone  bool
	// Env has more variables for the next start.
	Env []string
	// AccessKey and SecretKey are the admin credentials. Only a node of another site needs its own.
	AccessKey, SecretKey string

	c   *Cluster
	log *os.File
	// join is the value of --join, or empty.
	join string

	mu sync.Mutex
	// process is nil while the node is meant to be down.
	process *Server
}

// HasStore reports whether the node stores replicas.
func (n *Node) HasStore() bool { return n.Command == RoleServer || n.Command == RoleObjectd }

// HasGateway reports whether the node serves S3.
func (n *Node) HasGateway() bool { return n.Command == RoleServer || n.Command == RoleS3API }

func (n *Node) address(port int) string { return n.IP + ":" + strconv.Itoa(port) }
func (n *Node) path(name string) string { return filepath.Join(n.c.dir, n.Name, name) }
func (n *Node) clockFile() string       { return filepath.Join(n.c.memDir(), n.Name+".clock") }

// listeners returns the options with which a client reaches the daemon.
func (n *Node) listeners() *Options {
	return &Options{S3: n.address(s3Port), Admin: n.address(adminPort), AccessKey: n.AccessKey, SecretKey: n.SecretKey}
}

// Gateway returns a client for the node's S3 listener.
func (n *Node) Gateway() load.Gateway {
	return load.Gateway{
		Address: n.address(s3Port), Admin: n.address(adminPort), AccessKey: n.AccessKey, SecretKey: n.SecretKey, Transport: n.c.transport,
	}
}

// Admin returns a client for the node's admin listener.
func (n *Node) Admin() adminapi.Client { return n.listeners().AdminClient() }

// AddNode creates a host. It does not start the daemon.
func (c *Cluster) AddNode(ctx context.Context, spec Spec) (n *Node, err error) {
	n = &Node{Command: spec.Command, Binary: c.cfg.Binary, AccessKey: accessKey, SecretKey: secretKey, c: c}
	if n.Host, err = c.network.AddHost(ctx, spec.Command+strconv.Itoa(len(c.created)+1)); err != nil {
		return nil, err
	}
	c.Nodes, c.created = append(c.Nodes, n), append(c.created, n)
	if err := os.MkdirAll(n.path(""), 0o755); err != nil {
		return nil, err
	}
	if n.log, err = c.openLog(n.Name); err != nil {
		return nil, err
	}
	for n.Command != RoleS3API && len(n.Disks) < max(spec.Disks, 1) {
		if _, err := n.AddDisk(ctx, ""); err != nil {
			return nil, err
		}
	}
	return n, n.writeClockOffset(0)
}

// Start starts the daemon, without waiting until it is ready.
func (n *Node) Start() error {
	o := Options{
		Binary: n.Binary, Command: n.Command, StateDir: n.path("state"), S3: n.address(s3Port), Admin: n.address(adminPort),
		AccessKey: n.AccessKey, SecretKey: n.SecretKey, Wrap: n.Wrap(), Log: n.log, ReadyWithin: time.Minute,
		Args: []string{"--release-grace", "20s", "--log-format", "text"},
		Env:  append([]string{"CATENA_CLOCK_OFFSET_FILE=" + n.clockFile(), "NO_PROXY=*"}, n.Env...),
	}
	o.Args = append(o.Args, n.c.cfg.Args...)
	if !n.Alone {
		o.Args = append(o.Args, "--listen", n.address(PeerPort), "--host", n.Name)
	}
	if n.join != "" {
		o.Args = append(o.Args, "--join", n.join)
	}
	for _, d := range n.Disks {
		o.Dirs = append(o.Dirs, d.Dir())
	}
	n.c.Logf("start %s at %s", n.Name, n.IP)
	p, err := Launch(o)
	n.swap(p)
	return err
}

func (n *Node) swap(p *Server) (old *Server) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old, n.process = n.process, p
	return old
}

// running returns the process, or an error if it is down or has ended by itself.
func (n *Node) running() (*Server, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return nil, fmt.Errorf("%s is down", n.Name)
	}
	if err := n.process.CheckAlive(); err != nil {
		return nil, fmt.Errorf("%s: %w", n.Name, err)
	}
	return n.process, nil
}

// WaitReady waits until the daemon reports that it is ready.
func (n *Node) WaitReady(ctx context.Context) error {
	p, err := n.running()
	if err == nil {
		err = p.WaitReady(ctx)
	}
	if err != nil {
		return fmt.Errorf("harness: start %s: %w", n.Name, err)
	}
	return nil
}

// BytesRead returns the daemon's Server.BytesRead.
func (n *Node) BytesRead() (int64, error) {
	p, err := n.running()
	if err != nil {
		return 0, err
	}
	return p.BytesRead()
}
