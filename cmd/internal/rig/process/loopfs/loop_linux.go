package loopfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FS is a file system in a file, mounted through a loop device. It is ext4 unless NewBtrfs or NewXFS created it.
// Only ext4 can simulate a power cut.
type FS struct {
	// File is the backing file, or the home of NewExternal. Mount is the mount point.
	File, Mount  string
	kind, device string
	// command is that of NewExternal, or empty.
	command string
}

// ext4Shutdown is EXT4_IOC_SHUTDOWN. With the flag NOLOGFLUSH it drops the unwritten part of the
// journal, like a power cut.
const (
	ext4Shutdown       = 0x8004587d
	shutdownNoLogFlush = 2
)

// MountProblem returns why loop mounts are not possible here, or "" if they are.
func MountProblem() string {
	if os.Geteuid() != 0 {
		return "loop mounts need root"
	}
	for _, p := range []string{"mkfs.ext4", "losetup", "mount", "umount", "fsfreeze"} {
		if _, err := exec.LookPath(p); err != nil {
			return "loop mounts need " + p
		}
	}
	return ""
}

// New creates a file system of the given size in a file in dir, and mounts it.
func New(ctx context.Context, dir, name string, size int64) (*FS, error) {
	return NewAt(ctx, filepath.Join(dir, name+".img"), filepath.Join(dir, name), size)
}

// NewAt is like New, but takes the paths of the backing file and the mount point.
func NewAt(ctx context.Context, file, mount string, size int64) (*FS, error) {
	return newLoop(ctx, &FS{File: file, Mount: mount, kind: "ext4"}, size, "-F", "-E", "lazy_itable_init=0,nodiscard", "-m", "0")
}

// NewBtrfs is like New, but creates a btrfs file system.
func NewBtrfs(ctx context.Context, dir, name string, size int64) (*FS, error) {
	return newLoop(ctx, &FS{File: filepath.Join(dir, name+".img"), Mount: filepath.Join(dir, name), kind: "btrfs"}, size)
}

// NewXFS is like New, but creates an XFS file system. The size must be at least 300 MiB.
func NewXFS(ctx context.Context, dir, name string, size int64) (*FS, error) {
	return newLoop(ctx, &FS{File: filepath.Join(dir, name+".img"), Mount: filepath.Join(dir, name), kind: "xfs"}, size)
}

// newLoop creates and mounts the file system. options are those of mkfs.
func newLoop(ctx context.Context, l *FS, size int64, options ...string) (*FS, error) {
	f, err := os.Create(l.File)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return nil, err
	}
	if err := run(ctx, "mkfs."+l.kind, append(options, "-q", l.File)...); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(l.Mount, 0o755); err != nil {
		return nil, err
	}
	return l, l.Remount(ctx)
}

// Remount mounts the backing file, which replays the journal. The kernel detaches the loop device
// when the file system is unmounted, also if that happens because its mount namespace ends.
func (l *FS) Remount(ctx context.Context) error {
	if l.command != "" {
		return l.remountExternal(ctx)
	}
	out, err := exec.CommandContext(ctx, "losetup", "--find", "--show", l.File).CombinedOutput()
	if err != nil {
		return fmt.Errorf("loopfs: losetup: %w: %s", err, out)
	}
	l.device = strings.TrimSpace(string(out))
	err = run(ctx, "mount", "-t", l.kind, l.device, l.Mount)
	// This only marks a device that is in use.
	return errors.Join(err, run(context.WithoutCancel(ctx), "losetup", "-d", l.device))
}

// BypassCache makes the device read and write its backing file directly, until it is unmounted. Like a real disk, it then
// keeps no second copy of its data in memory.
func (l *FS) BypassCache(ctx context.Context) error {
	return run(ctx, "losetup", "--direct-io=on", l.device)
}

// PowerCut drops everything that was not synced. The file system then returns only errors, until it
// is unmounted and remounted.
//
// A sync that overlaps the call may succeed although its data is lost. So kill a process first if it has no other copy.
func (l *FS) PowerCut() error {
	f, err := os.Open(l.Mount)
	if err != nil {
		return fmt.Errorf("loopfs: power cut: %w", err)
	}
	defer f.Close()
	flag := uint32(shutdownNoLogFlush)
	if err := ioctlUint32(int(f.Fd()), ext4Shutdown, &flag); err != nil {
		return fmt.Errorf("loopfs: power cut of %s: %w", l.Mount, err)
	}
	return nil
}

// TruncateBacking truncates the backing file and drops the page caches, as if the disk had
// disappeared.
func (l *FS) TruncateBacking() error {
	if err := os.Truncate(l.File, 0); err != nil {
		return err
	}
	return os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0)
}

// Freeze makes every write to the file system hang until Thaw. Not even SIGKILL ends a process
// that hangs, so the caller must call Thaw in any case.
func (l *FS) Freeze(ctx context.Context) error { return run(ctx, "fsfreeze", "-f", l.Mount) }

// Thaw ends Freeze. It fails if the file system is not frozen.
func (l *FS) Thaw(ctx context.Context) error { return run(ctx, "fsfreeze", "-u", l.Mount) }

// Unmount unmounts the file system, lazily if a process still has files open in it.
func (l *FS) Unmount(ctx context.Context) error {
	// An open file or another mount namespace can keep the device alive. Its cache must not overwrite what a later mount writes.
	if l.device != "" {
		_ = run(ctx, "sync", l.device) // it fails for a lost disk
		l.device = ""
	}
	var err error
	for range 20 {
		if err = run(ctx, "umount", l.Mount); err == nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if err != nil {
		err = run(ctx, "umount", "-l", l.Mount)
	}
	return err
}

// PowerCycle simulates a power cut followed by a reboot.
func (l *FS) PowerCycle(ctx context.Context) error {
	if err := l.PowerCut(); err != nil {
		return err
	}
	if err := l.Unmount(ctx); err != nil {
		return err
	}
	return l.Remount(ctx)
}

func run(ctx context.Context, name string, args ...string) error {
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("loopfs: %s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

func ioctlUint32(fd int, req uint, arg *uint32) error {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), uintptr(req), uintptr(unsafe.Pointer(arg)))
	if errno != 0 {
		return errno
	}
	return nil
}
