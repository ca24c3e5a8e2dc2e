package harness

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/rig/process/loopfs"
)

// defaultDiskSize is the default of ClusterConfig.DiskSizes.
const defaultDiskSize = 6 << 30

// Disk is a data directory of a node.
type Disk struct {
	// Mount is the root of its file system.
	Mount string
	// Store is the id of the directory. It is zero until the cluster has read it.
	Store chain.StoreID
	// loop is nil on a node without stores, and after unmount.
	loop *loopfs.FS
}

// Dir returns the data directory.
func (d *Disk) Dir() string { return filepath.Join(d.Mount, "data") }

// AddDisk mounts an empty disk, which the daemon gets at its next start. If mount is empty, the disk gets a new place.
// Otherwise it replaces the disk that was there.
func (n *Node) AddDisk(ctx context.Context, mount string) (d *Disk, err error) {
	name := n.path(fmt.Sprint("disk", len(n.c.disks)+1))
	d = &Disk{Mount: cmp.Or(mount, name)}
	if n.HasStore() {
		if d.loop, err = n.c.newLoop(ctx, name+".img", d.Mount); err != nil {
			return nil, err
		}
	}
	n.Disks = slices.DeleteFunc(n.Disks, func(o *Disk) bool { return o.Mount == d.Mount })
	n.Disks, n.c.disks = append(n.Disks, d), append(n.c.disks, d)
	n.c.Logf("mount an empty disk at %s", d.Mount)
	if d.loop != nil && n.c.cfg.DirectIO {
		if err := d.loop.BypassCache(ctx); err != nil {
			return nil, err
		}
	}
	return d, os.MkdirAll(d.Dir(), 0o700)
}

func (c *Cluster) newLoop(ctx context.Context, file, mount string) (loop *loopfs.FS, err error) {
	size := int64(defaultDiskSize)
	if sizes := c.cfg.DiskSizes; len(sizes) > 0 {
		size = sizes[len(c.loops)%len(sizes)]
	}
	if c.cfg.DiskCommand != "" {
		loop, err = loopfs.NewExternal(ctx, c.cfg.DiskCommand, file, mount, size)
	} else {
		loop, err = loopfs.NewAt(ctx, file, mount, size)
	}
	if loop != nil {
		c.loops = append(c.loops, loop)
	}
	return loop, err
}

// FailDisk is like BreakDisk, but for good. The daemon's next start omits the disk.
func (n *Node) FailDisk(d *Disk) error {
	n.Disks = slices.DeleteFunc(n.Disks, func(o *Disk) bool { return o == d })
	return n.BreakDisk(d)
}

// BreakDisk makes every call to a disk return an error.
func (n *Node) BreakDisk(d *Disk) error {
	n.c.Logf("fail the disk at %s", d.Mount)
	return d.cutPower()
}

// ReturnDisk undoes BreakDisk. The disk has all that was synced. The daemon must be down.
func (n *Node) ReturnDisk(ctx context.Context, d *Disk) error {
	n.c.Logf("return the disk at %s", d.Mount)
	return d.remount(ctx)
}

func (d *Disk) remount(ctx context.Context) error {
	if err := d.loop.Unmount(ctx); err != nil {
		return err
	}
	return d.loop.Remount(ctx)
}

func (d *Disk) cutPower() error {
	if err := d.loop.PowerCut(); err != nil {
		return err
	}
	if os.WriteFile(filepath.Join(d.Mount, "probe"), nil, 0o600) == nil {
		return fmt.Errorf("%w: the disk at %s still works", ErrNotFired, d.Mount)
	}
	return nil
}

// Unmount takes the disk out for good, even if the daemon still has files open on it.
func (d *Disk) Unmount(ctx context.Context) error {
	if d.loop == nil {
		return nil
	}
	loop := d.loop
	d.loop = nil
	return loop.Unmount(ctx)
}

// ReadIdentities learns the ids of the node's directories and of the cluster.
func (n *Node) ReadIdentities() error {
	for _, d := range n.Disks {
		var file struct {
			Store  chain.StoreID
			Record struct{ Cluster chain.ClusterID }
		}
		_, body, err := dirfile.Read(dirfile.OS{}, d.Dir(), "identity", dirfile.Kind{Name: "identity", Version: 1})
		if err == nil {
			err = json.Unmarshal(body, &file)
		}
		if err != nil {
			return fmt.Errorf("harness: identity of %s: %w", d.Dir(), err)
		}
		d.Store, n.c.id = file.Store, file.Record.Cluster
	}
	return nil
}

// Holds reports whether the node has one of the replicas.
func (n *Node) Holds(replicas ...chain.ReplicaID) bool {
	return slices.ContainsFunc(replicas, func(r chain.ReplicaID) bool { return n.Has(r.Store.String()) })
}

// Has reports whether a store is one of the node's disks.
func (n *Node) Has(store string) bool {
	return slices.ContainsFunc(n.Disks, func(d *Disk) bool { return d.Store.String() == store })
}
