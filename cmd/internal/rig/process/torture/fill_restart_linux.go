package torture

import (
	"context"
	"errors"
	"time"

	"catena/chain/transport/retry"
)

// fillAndRestart stops and kills the server while another program takes every block that is freed. After each start, reads and
// deletes must work. That program then ends, but keeps its files. More deletes must make room for writes, without a restart.
func (r *spaceRun) fillAndRestart(ctx context.Context) error {
	if err := r.objects.fill(ctx); err != nil {
		return err
	}
	var b ballast
	defer b.release()
	if err := b.take(r.measured...); err != nil {
		return err
	}
	taking, stopTaking := context.WithCancel(ctx)
	taken := make(chan error, 1)
	go func() { taken <- b.keepTaking(taking, r) }()
	err := r.restartAndDelete(ctx)
	stopTaking()
	if err := errors.Join(err, <-taken); err != nil {
		return err
	}
	if err := r.objects.shrinkBy(ctx, 80); err != nil {
		return err
	}
	if err := r.awaitRoom(ctx); err != nil {
		return err
	}
	if err := r.objects.growTo(ctx, r.objects.live.Load()+1); err != nil {
		return err
	}
	b.release()
	return r.objects.fill(ctx)
}

// keepTaking takes the free blocks of the measured disks until ctx ends.
func (b *ballast) keepTaking(ctx context.Context, r *spaceRun) error {
	for ; ctx.Err() == nil; retry.Pause(ctx, pollEvery) {
		for _, l := range r.measured {
			_, available, err := l.Usage()
			if err == nil && available > 0 {
				err = b.take(l)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *spaceRun) restartAndDelete(ctx context.Context) error {
	for _, isKilled := range []bool{false, true, true} {
		if isKilled {
			r.srv.Kill()
		} else if err := r.srv.Stop(40 * time.Second); err != nil {
			return err
		}
		if err := r.start(ctx); err != nil {
			return err
		}
		if err := r.objects.shrinkBy(ctx, 1); err != nil {
			return err
		}
		if err := r.objects.verify(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitRoom waits until every store has its reserve again, and room for a few objects.
func (r *spaceRun) awaitRoom(ctx context.Context) error {
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		free, _, err := r.leastSpace(ctx)
		if err != nil || free > 4*segmentSizeFor(r.Disk) {
			return err
		}
		if time.Since(began) > r.Grace+spaceReturnsWithin {
			return errors.New("torture: the deletes have made no room for writes")
		}
	}
}
