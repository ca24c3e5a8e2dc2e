package loopfs

import (
	"context"
	"fmt"
	"os"
)

// externalMkfs writes all tables at once, because ext4 would otherwise do that during the run.
const externalMkfs = "MKFS=mkfs.ext4 -q -m 0 -E lazy_itable_init=0,lazy_journal_init=0"

// NewExternal is like NewAt, but a command provides the device. It must work like bench/model/disk, of which this package uses
// up, cold and down. Its mount is at home, and is bound to mount, so that another disk can take that place while files are open.
//
// The device outlives its mount namespace, so the caller must call Remove, even if NewExternal fails.
func NewExternal(ctx context.Context, command, home, mount string, size int64) (*FS, error) {
	l := &FS{File: home, Mount: mount, command: command}
	// An interrupted command could leave a device that it has not recorded.
	if err := run(context.WithoutCancel(ctx), "env", externalMkfs, command, "up", home, fmt.Sprint(size>>30)); err != nil {
		return l, err
	}
	if err := os.MkdirAll(mount, 0o755); err != nil {
		return l, err
	}
	return l, l.remountExternal(ctx)
}

func (l *FS) remountExternal(ctx context.Context) error {
	if err := run(context.WithoutCancel(ctx), l.command, "cold", l.File); err != nil {
		return err
	}
	return run(ctx, "mount", "--bind", l.File, l.Mount)
}

// Remove deletes the data of an unmounted file system. No process may have files open on one from NewExternal.
func (l *FS) Remove(ctx context.Context) error {
	if l.command != "" {
		return run(ctx, l.command, "down", l.File)
	}
	return os.Remove(l.File)
}
