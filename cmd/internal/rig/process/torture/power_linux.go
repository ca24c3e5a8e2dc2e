package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"catena/cmd/internal/rig/process/loopfs"
)

// diskSize is much larger than the data of the writers. The files are sparse.
const diskSize = 2 << 30

// disks has the loop-mounted file systems.
type disks struct {
	loops []*loopfs.FS
	work  string
	made  int
}

func newDisks(ctx context.Context, cfg *Config) (*disks, error) {
	if why := loopfs.MountProblem(); why != "" {
		return nil, fmt.Errorf("torture: %s", why)
	}
	d := &disks{work: cfg.Work}
	for range cfg.stores() {
		l, err := d.fresh(ctx)
		if err != nil {
			d.close(ctx)
			return nil, err
		}
		d.loops = append(d.loops, l)
	}
	return d, nil
}

func (d *disks) fresh(ctx context.Context) (*loopfs.FS, error) {
	d.made++
	return loopfs.New(ctx, d.work, fmt.Sprintf("disk%d", d.made), diskSize)
}

// dirs returns the data directories, one on each disk.
func (d *disks) dirs() []string {
	var out []string
	for _, l := range d.loops {
		out = append(out, filepath.Join(l.Mount, "data"))
	}
	return out
}

func (d *disks) close(ctx context.Context) {
	for _, l := range d.loops {
		_ = l.Unmount(ctx) // it has already tried a lazy unmount
	}
}

// truncated reports whether the n-th loss, counted from 1, truncates the backing file and drops the
// caches instead of using the shutdown ioctl. The kinds alternate. Since a round has three losses,
// each round has both kinds, and the next round swaps them for the disks of the leader (first) and
// a follower (second).
func truncated(n int) bool { return n%2 == 0 }

// LoseRunning removes the disk of each directory in turn while the server runs, once in each round.
// truncated chooses how. The server must continue to serve, and must fill an empty file system in
// place of the lost one after a restart.
func LoseRunning(ctx context.Context, cfg Config, rounds int) (Result, error) {
	d, err := newDisks(ctx, &cfg)
	if err != nil {
		return Result{}, err
	}
	defer d.close(context.WithoutCancel(ctx))
	r, err := newRun(cfg, d.dirs())
	if err != nil {
		return Result{}, err
	}
	if err := r.begin(ctx); err != nil {
		return r.res, err
	}
	defer func() { r.srv.Kill() }()
	err = r.loseEach(ctx, rounds, func(n, i int, role string) error {
		lose, how := d.loops[i].PowerCut, "shutdown"
		if truncated(n) {
			lose, how = d.loops[i].TruncateBacking, "truncated"
		}
		if err := r.loseRunning(ctx, d, i, lose); err != nil {
			return fmt.Errorf("round %d, disk %d (%s) %s: %w", n, i+1, role, how, err)
		}
		r.logf("lost disk %d (%s) while running, %s (%d of %d): %d acked, %d keys",
			i+1, role, how, n, rounds*len(d.loops), r.res.Acked, r.res.Keys)
		return nil
	})
	return r.finish(ctx, err)
}

func (r *run) loseRunning(ctx context.Context, d *disks, i int, lose func() error) error {
	// The writers go on for a while after the loss: they find the failure.
	err := r.work(ctx, 500*time.Millisecond, time.Second, func() error {
		if err := lose(); err != nil {
			return err
		}
		time.Sleep(3 * time.Second)
		return nil
	})
	if err != nil {
		return err
	}
	if r.srv.CheckAlive() != nil {
		return errors.New("torture: the process ended with its disk")
	}
	if err := r.verify(ctx, "losing it while running"); err != nil {
		return err
	}
	before := r.load.Verdict().Acked
	if err := r.work(ctx, 500*time.Millisecond, time.Second, func() error { return nil }); err != nil {
		return err
	}
	if r.load.Verdict().Acked == before {
		return fmt.Errorf("torture: no write was acknowledged after the loss")
	}
	if err := r.srv.Stop(40 * time.Second); err != nil {
		return err
	}
	return r.replaceDisk(ctx, d, i)
}

// replaceDisk mounts an empty file system in place of the lost one, and waits until it is filled.
func (r *run) replaceDisk(ctx context.Context, d *disks, i int) error {
	old := d.loops[i]
	if err := old.Unmount(ctx); err != nil {
		return err
	}
	if err := os.Remove(old.File); err != nil {
		return err
	}
	d.made++
	fresh, err := loopfs.NewAt(ctx, filepath.Join(d.work, fmt.Sprintf("disk%d.img", d.made)), old.Mount, diskSize)
	if err != nil {
		return err
	}
	d.loops[i] = fresh
	if err := os.MkdirAll(r.dirs[i], 0o755); err != nil {
		return err
	}
	return r.refill(ctx)
}
