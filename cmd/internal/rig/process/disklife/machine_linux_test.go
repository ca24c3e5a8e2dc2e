package disklife

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

// shape is the size and the class of a disk.
type shape struct {
	mib   int64
	class string
}

func hdd(mib int64) shape { return shape{mib, "hdd"} }
func ssd(mib int64) shape { return shape{mib, "ssd"} }

func (s shape) String() string { return fmt.Sprintf("%s of %d MiB", s.class, s.mib) }

// disk is a mount point that is a data directory.
type disk struct {
	shape
	dir string
	// fs is nil while nothing is mounted.
	fs *loopfs.FS
}

func (d *disk) String() string { return filepath.Base(d.dir) }

// machine is a server with its disks. The state directory has a disk of its own, so it is a witness, also in a copy of the images.
type machine struct {
	t      *testing.T
	ctx    context.Context
	root   string
	opts   harness.Options
	log    *harness.Log
	server *harness.Server

	// disks has the directories on the server's command line, and made those that were ever created.
	disks, made []*disk
}

func newMachine(ctx context.Context, t *testing.T) *machine {
	m := &machine{t: t, ctx: ctx, root: t.TempDir(), log: &harness.Log{Limit: 16 << 10}}
	t.Cleanup(func() {
		m.kill()
		for _, d := range m.mounted() {
			m.unmount(d)
		}
	})
	system := m.newDisk(hdd(16))
	m.opts = harness.Options{StateDir: filepath.Join(system.dir, "state"), Log: m.log}
	var err error
	m.opts.Binary, err = catena()
	require.NoError(t, err)
	require.NoError(t, m.opts.SetDefaults())
	return m
}

// newDisk mounts an empty file system at a new path. The server does not know it yet.
func (m *machine) newDisk(s shape) *disk {
	d := &disk{dir: filepath.Join(m.root, fmt.Sprint("d", len(m.made)))}
	m.made = append(m.made, d)
	m.format(d, s)
	return d
}

// format mounts an empty file system at the path of a disk.
func (m *machine) format(d *disk, s shape) {
	fs, err := loopfs.NewAt(m.ctx, d.dir+".img", d.dir, s.mib<<20)
	require.NoError(m.t, err)
	d.shape, d.fs = s, fs
}

func (m *machine) unmount(d *disk) {
	require.NoError(m.t, d.fs.Unmount(context.WithoutCancel(m.ctx)))
}

// destroy takes a disk away for good, and leaves its mount point. A running server gets I/O errors from it.
func (m *machine) destroy(d *disk) {
	require.NoError(m.t, d.fs.PowerCut())
	m.unmount(d)
	require.NoError(m.t, os.Remove(d.fs.File))
	d.fs = nil
}

// forget takes a disk out of the machine and off the command line.
func (m *machine) forget(d *disk) {
	if d.fs != nil {
		m.destroy(d)
	}
	m.disks = slices.DeleteFunc(m.disks, func(other *disk) bool { return other == d })
}

func withFileSystem(disks []*disk) []*disk {
	return slices.DeleteFunc(slices.Clone(disks), func(d *disk) bool { return d.fs == nil })
}

func (m *machine) mounted() []*disk { return withFileSystem(m.made) }
func (m *machine) working() []*disk { return withFileSystem(m.disks) }

func dirsOf(disks []*disk) (dirs []string) {
	for _, d := range disks {
		dirs = append(dirs, d.dir)
	}
	return dirs
}

// tryStart starts the server. It differs from the default set-up only in the grace, for which each conversion would wait.
func (m *machine) tryStart() (err error) {
	m.opts.Dirs, m.opts.Args = dirsOf(m.disks), []string{"--release-grace=2s"}
	for _, d := range m.disks {
		m.opts.Args = append(m.opts.Args, "--class", d.dir+"="+d.class)
	}
	m.server, err = harness.Launch(m.opts)
	require.NoError(m.t, err)
	// A server that lacks disks serves reads although it is not ready.
	return m.server.Poll(m.ctx, "the server has started", patience, func(ctx context.Context) error {
		_, _, err := m.gateway().Request(ctx, http.MethodGet, "/", nil, nil)
		return err
	})
}

func (m *machine) start() { require.NoError(m.t, m.tryStart()) }
func (m *machine) stop()  { require.NoError(m.t, m.server.Stop(patience)) }

func (m *machine) kill() {
	if m.server != nil {
		m.server.Kill()
	}
}

var transport = &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: patience}

func (m *machine) gateway() load.Gateway {
	return load.Gateway{Address: m.opts.S3, AccessKey: m.opts.AccessKey, SecretKey: m.opts.SecretKey, Transport: transport}
}

// try runs a command of the operator. An error has its output.
func (m *machine) try(format string, args ...any) (string, error) {
	ctx, cancel := context.WithTimeout(m.ctx, 2*patience)
	defer cancel()
	return harness.Output(m.opts.Operator(ctx, strings.Fields(fmt.Sprintf(format, args...))...))
}

func (m *machine) run(format string, args ...any) string {
	m.t.Helper()
	out, err := m.try(format, args...)
	require.NoError(m.t, err)
	return out
}

// onCopy stops the server, and calls a function while copies of all images are mounted in their place. Then it starts the original again.
func (m *machine) onCopy(use func()) {
	m.stop()
	originals := map[*disk]*loopfs.FS{}
	for _, d := range m.mounted() {
		m.unmount(d)
		// A mount namespace that another test has made would keep the original mounted. It loses the mount with its directory.
		require.NoError(m.t, os.Remove(d.dir))
		require.NoError(m.t, os.Mkdir(d.dir, 0o755))
		original, copied := d.fs, *d.fs
		originals[d], d.fs, copied.File = original, nil, original.File+".copy"
		_, err := harness.RunIn(m.ctx, m.root, "cp", "--sparse=always", original.File, copied.File)
		require.NoError(m.t, err)
		require.NoError(m.t, copied.Remount(m.ctx))
		d.fs = &copied
	}
	use()
	m.kill()
	for d, original := range originals {
		if d.fs != nil {
			m.destroy(d)
		}
		require.NoError(m.t, original.Remount(m.ctx))
		d.fs = original
	}
	m.start()
}
