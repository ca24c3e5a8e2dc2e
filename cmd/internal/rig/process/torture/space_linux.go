package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/loopfs"
)

const compactionMetric = "catena_store_compaction_bytes_total"

// spaceArgs returns the server's flags.
func spaceArgs(cfg Config) []string {
	if cfg.Grace == 0 {
		return nil
	}
	return []string{"--release-grace", cfg.Grace.String()}
}

// spaceRun is a server on three small file systems. Each has a copy of every object.
type spaceRun struct {
	*run
	disks disks
	// measured has the disks whose blocks count. It omits those that a fill leaves with room, which tolerate more dead records.
	measured []*loopfs.FS
	objects  *inventory
}

// segmentSizeFor scales the segments with the disk, up to the default at 8 GiB. Otherwise the few that
// are open or free would outweigh the dead bytes.
func segmentSizeFor(disk int64) int64 {
	return min(minSegmentSize+max(disk>>30-1, 0)*chain.MaxChunk, datadir.DefaultSegmentSize)
}

// spaceResult returns a result whose figures describe the setup.
func spaceResult(cfg Config) Result {
	segment := segmentSizeFor(cfg.Disk)
	fmt.Fprintf(cfg.Out, "one process without --listen, disks of %d MiB, segments of %d MiB, server flags %v\n", cfg.Disk>>20, segment>>20, spaceArgs(cfg))
	return Result{Figures: figures{"disk_bytes": cfg.Disk, "segment_bytes": segment, "server_flags": spaceArgs(cfg), "seed": fmt.Sprint(cfg.Seed)}}
}

// withSpaceRun calls f with a new server, and adds its requests to res. The disks have these quarters of cfg.Disk.
func withSpaceRun(ctx context.Context, cfg Config, quarters [3]int64, res *Result, f func(*spaceRun) error) (err error) {
	if why := loopfs.MountProblem(); why != "" {
		return fmt.Errorf("torture: %s", why)
	}
	if cfg.Work, err = os.MkdirTemp(cfg.Work, "space"); err != nil {
		return err
	}
	defer os.RemoveAll(cfg.Work)
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the heap is small, and each request allocates a body
	r := &spaceRun{}
	defer r.disks.close(context.WithoutCancel(ctx))
	for i, n := range quarters {
		l, err := loopfs.New(ctx, cfg.Work, fmt.Sprint("disk", i+1), cfg.Disk/4*n)
		if err != nil {
			return err
		}
		r.disks.loops = append(r.disks.loops, l)
	}
	r.measured = r.disks.loops
	if err := r.launch(ctx, cfg); err != nil {
		return err
	}
	defer func() { r.srv.Kill() }()
	if err = errors.Join(r.gateway().MakeBucket(ctx, inventoryBucket), r.waitReplicated(ctx)); err == nil {
		err = f(r)
	}
	res.Acked += int(r.objects.acked.Load())
	res.Unacked += int(r.objects.refused.Load())
	res.Keys += len(r.objects.idle)
	return err
}

// launch starts the server for the first time.
func (r *spaceRun) launch(ctx context.Context, cfg Config) (err error) {
	if r.run, err = newRunWithoutLoad(cfg, r.disks.dirs()); err != nil {
		return err
	}
	if err := r.createCluster(segmentSizeFor(cfg.Disk)); err != nil {
		return err
	}
	r.options.Args, r.transport = spaceArgs(cfg), newTransport()
	r.transport.ResponseHeaderTimeout = time.Minute
	r.objects = &inventory{gateway: r.gateway(), rng: r.rng}
	return r.start(ctx)
}

// checkNothingLost reads every object through S3, and every copy with fsck. No copy may have needed a repair.
func (r *spaceRun) checkNothingLost(ctx context.Context) error {
	if err := r.objects.verify(ctx); err != nil {
		return err
	}
	if err := r.command(ctx, "fsck", "--full-speed"); err != nil {
		return err
	}
	st, err := r.status(ctx)
	return errors.Join(err, checkUndamaged(st.Stores))
}

// blocks returns the most bytes that any of the measured disks uses. They include the index, the master and free segments.
func (r *spaceRun) blocks() (most int64, err error) {
	for _, l := range r.measured {
		used, _, err := l.Usage()
		if err != nil {
			return 0, err
		}
		most = max(most, used)
	}
	return most, nil
}
