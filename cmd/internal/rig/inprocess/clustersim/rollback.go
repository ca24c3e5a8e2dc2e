package clustersim

import "catena/objectd/vfs"

// Image returns a snapshot of a disk, like that of a virtual machine. It has everything that the
// process has written so far, synced or not.
func (c *Cluster) Image(d *Disk) *vfs.Mem { return d.mem.CrashClone(100, 0) }

// RollBack replaces the content of a disk with an older image, which has the same store, replicas
// and incarnations. No process may be running.
func (c *Cluster) RollBack(d *Disk, image *vfs.Mem) error {
	if c.proc != nil {
		return errRuns
	}
	old := d.mem
	d.plug(image, c.power)
	old.Wipe()
	return nil
}
