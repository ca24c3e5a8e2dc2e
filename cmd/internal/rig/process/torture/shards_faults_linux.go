package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// This file loses the disks of a coded cluster, replaces them, and interrupts the repair.

// survive loses two disks under load, and replaces them. The users may see errors only while more are gone, or a killed process is not ready.
func (l *shardLoss) survive(ctx context.Context) error {
	return l.underLoad(ctx, func(u *users) error {
		retry.Pause(ctx, 2*restPeriod)
		if err := l.lose(ctx, l.lost...); err != nil {
			return err
		}
		replicated, err := l.workDegraded(ctx, u)
		if err != nil {
			return err
		}
		for _, i := range l.away {
			if err := u.tolerate(ctx, func() error { return l.loseOneTooMany(ctx, l.disks[i]) }); err != nil {
				return err
			}
		}
		if err := l.repairWithKills(ctx, replicated); err != nil {
			return err
		}
		u.stop()
		for _, o := range l.downtimes {
			u.excuse(o.killed, o.ready)
		}
		return errors.Join(u.pauseAndVerify(ctx), u.failure())
	})
}

// underLoad calls f while users send requests. Then it waits until all their large objects are coded, and reads them again.
func (l *shardLoss) underLoad(ctx context.Context, f func(*users) error) error {
	var stopped *users
	err := l.withUsers(ctx, l.cluster.Gateways(), largeBody, func(u *users) error {
		stopped = u
		return f(u)
	})
	if err != nil {
		return err
	}
	for _, user := range stopped.loads {
		if err := l.awaitCoded(ctx, user.Objects(chain.DefaultBound)); err != nil {
			return err
		}
	}
	return stopped.verify(ctx)
}

// lose makes disks fail. In a cluster of several hosts, it also kills their host for good.
func (l *shardLoss) lose(ctx context.Context, indexes ...int) error {
	if n := l.disks[indexes[0]].node; l.hosts > 1 {
		if err := n.Kill(); err != nil {
			return err
		}
		l.cluster.Retire(n)
	}
	var disks []hostDisk
	for _, i := range indexes {
		d := l.disks[i]
		if err := d.node.BreakDisk(d.Disk); err != nil {
			return err
		}
		disks = append(disks, d)
	}
	return l.awaitLoss(ctx, disks...)
}

// replace brings empty disks for the lost ones: at the same paths without a command, or in a new host.
func (l *shardLoss) replace(ctx context.Context, indexes ...int) error {
	l.truth.missing -= len(indexes)
	if l.hosts > 1 {
		return l.replaceHost(ctx, l.disks[indexes[0]].node, len(indexes))
	}
	for _, i := range indexes {
		d := l.disks[i]
		if err := d.Unmount(ctx); err != nil {
			return err
		}
		if _, err := d.node.AddDisk(ctx, d.Mount); err != nil {
			return err
		}
	}
	return nil
}

func (l *shardLoss) replaceHost(ctx context.Context, old *harness.Node, disks int) error {
	n, err := l.cluster.AddNode(ctx, harness.Spec{Command: harness.RoleServer, Disks: disks})
	if err != nil {
		return err
	}
	if err := l.cluster.Join(ctx, n); err != nil {
		return err
	}
	// The masters refuse until they know the new stores, because two hosts would hold too many positions.
	return l.cluster.Poll(ctx, "the masters accept the removal", time.Minute, func(ctx context.Context) error {
		_, err := l.gateway.Run(ctx, "node", "remove", old.Name)
		return err
	})
}

// minDegradedBytes is the least size of the objects that are written while disks are missing. Their conversion must last long enough for a kill.
const minDegradedBytes = 48 << 20

// workDegraded reads and writes while disks are missing. It returns the objects that it has added to the stock.
func (l *shardLoss) workDegraded(ctx context.Context, u *users) (added []load.Object, err error) {
	err = l.observeDuring(ctx, func() error {
		if added, err = l.addStock(ctx, max(l.Data/4, minDegradedBytes)); err != nil {
			return err
		}
		if err := l.readStock(ctx); err != nil {
			return err
		}
		return u.pauseAndVerify(ctx)
	})
	if err != nil {
		return nil, err
	}
	l.logf("  wrote %d more objects, and read all %d", len(added), len(l.stock.idle))
	return added, errors.Join(u.failure(), l.checkWaiting(ctx, added))
}

// checkWaiting checks that objects are replicated, and that the status counts them as waiting for conversion.
func (l *shardLoss) checkWaiting(ctx context.Context, objects []load.Object) error {
	replicated, err := l.coded.update(ctx, l.gateway.Admin(), objects)
	if err != nil {
		return err
	}
	if len(replicated) < len(objects) {
		return fmt.Errorf("torture: %d objects were coded while disks were missing", len(objects)-len(replicated))
	}
	return l.observeUntil(ctx, "the objects that wait for conversion", probePatience, func(st *adminapi.Status) bool {
		return st.Coding.Objects != nil && st.Coding.Objects.ToCode.Bytes >= l.stock.live.Load()-l.truth.codedBytes
	})
}

// loseOneTooMany makes a third disk fail, and brings it back. A failed store needs a restart to return.
func (l *shardLoss) loseOneTooMany(ctx context.Context, d hostDisk) error {
	if err := d.node.BreakDisk(d.Disk); err != nil {
		return err
	}
	if err := errors.Join(l.awaitOutage(ctx, d), l.readDuringOutage(ctx)); err != nil {
		return err
	}
	if err := d.node.Kill(); err != nil {
		return err
	}
	if err := d.node.ReturnDisk(ctx, d.Disk); err != nil {
		return err
	}
	began := time.Now()
	if err := restart(ctx, d.node); err != nil {
		return err
	}
	isRecovered := func(st *adminapi.Status) bool { return l.truth.isShown(st) && st.Unwritable == 0 }
	if err := l.observeUntil(ctx, "the returned disk", changeWithin, isRecovered); err != nil {
		return err
	}
	l.logf("  the third disk has returned, and the status shows that after %s", time.Since(began).Round(100*time.Millisecond))
	return l.readStock(ctx)
}

func restart(ctx context.Context, n *harness.Node) error {
	if err := n.Start(); err != nil {
		return err
	}
	return n.WaitReady(ctx)
}

// awaitOutage waits until the status shows that no group can be read, or that the masters have lost their quorum.
func (l *shardLoss) awaitOutage(ctx context.Context, d hostDisk) error {
	truth := shardTruth{append(slices.Clone(l.truth.gone), d.Store.String()), l.truth.missing + 1, l.truth.codedBytes}
	return l.cluster.Poll(ctx, "the status shows the outage", probePatience, func(ctx context.Context) error {
		st, err := adminapi.OpStatus.Call(ctx, l.gateway.Admin(), nil)
		switch {
		case err != nil || st.Leader == "":
			return err
		case st.Coding == nil:
			return errNoLeader
		}
		return truth.check(&st)
	})
}

// outageReads is the number of coded objects that are read during an outage. refusalWithin exceeds a gateway's time for retries.
const outageReads, refusalWithin = 16, 2 * time.Minute

// readDuringOutage reads the first objects of the stock. Each lacks three shards, so each read must fail.
func (l *shardLoss) readDuringOutage(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, refusalWithin)
	defer cancel()
	coded := slices.DeleteFunc(slices.Clone(l.stock.idle), func(o item) bool { return !l.coded[o.object()] })
	refusals, began := make([]error, min(len(coded), outageReads)), time.Now()
	var reads errgroup.Group
	for i := range refusals {
		reads.Go(func() error {
			var got []byte
			got, refusals[i] = l.stock.gateway.Get(ctx, coded[i].path)
			return checkRefused(coded[i], got, refusals[i])
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	i := slices.IndexFunc(refusals, load.HadNoEffect)
	if i < 0 {
		return fmt.Errorf("torture: no read got an error response; the first: %v", refusals[0])
	}
	l.logf("  without a third disk, %d reads fail within %s, such as: %v", len(refusals), time.Since(began).Round(time.Second), refusals[i])
	return nil
}

// checkRefused returns an error unless a read has got 503, or has broken off after correct bytes.
func checkRefused(o item, got []byte, readErr error) error {
	switch {
	case !bytes.HasPrefix(o.Bytes(), got):
		return fmt.Errorf("%w: %s has %d bytes that are not %s", load.ErrContradiction, o.path, len(got), o.Content)
	case readErr == nil:
		return fmt.Errorf("%w: %s lacks three shards, but a read returns %d bytes without an error", load.ErrContradiction, o.path, len(got))
	case !load.HadNoEffect(readErr) && !errors.Is(readErr, io.ErrUnexpectedEOF):
		return fmt.Errorf("torture: get %s: want 503, or a response that breaks off: %w", o.path, readErr)
	}
	return nil
}
