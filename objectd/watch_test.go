package objectd

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/bubbletest"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// Regression: a disk whose writes never returned blocked its chains, and Stop.
func TestHangingDiskFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		learned := order(t, n, on(0), 1).Time
		time.Sleep(time.Minute)
		for i := range 3 {
			require.NoError(t, h.master.failure(disk1(i)), "an idle disk does not hang")
		}
		release := make(chan struct{})
		h.hang[1].Store(&release)
		began := time.Now()
		answered := make(chan error, 1)
		go func() {
			_, err := n.Propose(context.Background(), indexChain, on(0), &tablet.Command{Op: chain.OpID{2}, ObservedTime: learned, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
			answered <- err
		}()
		require.Empty(t, n.Hanging())
		waitFor(t, 5*time.Second, func() bool { return n.Hanging()[disk1(1)] >= 3*time.Second })
		require.Len(t, n.Hanging(), 1)
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		require.Empty(t, n.Hanging(), "it has failed")
		require.ErrorContains(t, h.master.failure(disk1(1)), "a call to the disk has not finished for 15 s")
		require.GreaterOrEqual(t, time.Since(began), 14*time.Second)
		require.NoError(t, h.master.failure(disk1(0)))
		require.NoError(t, h.master.failure(disk1(2)))
		// The other replicas continue and commit the pending command.
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		require.NoError(t, <-answered)
		order(t, n, on(0), 3)
		// Stop does not wait for the disk, which still hangs.
		h.stop()
		close(release)
		synctest.Wait()
	})
}

// Regression: a disk that hung while its log was read prevented the start of all others.
func TestDiskThatHangsWhileItOpensFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		h.stop()
		reg := prometheus.NewRegistry()
		h.metrics = reg
		begin, end := h.hangIn(1, vfs.OpRead)
		begin()
		began := time.Now()
		n = h.start()
		require.Less(t, time.Since(began), 20*time.Second)
		require.ErrorContains(t, h.master.failure(disk1(1)), "a call to the disk has not finished for 15 s")
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		order(t, n, on(0), 2)
		h.stop()
		require.Equal(t, []int{1}, h.disksWith(reg, "catena_store_failed"))
		end()
		synctest.Wait()
		require.Equal(t, []int{1}, h.disksWith(reg, "catena_store_failed"))
		h.start() // the store was closed when the disk had responded
		require.NoError(t, h.master.failure(disk1(1)))
		h.stop()
	})
}

// A long log on a slow disk may take minutes to replay.
func TestSlowDiskOpens(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		h.stop()
		h.delay[1].read.Store(int64(10 * time.Second))
		began := time.Now()
		h.start()
		require.Greater(t, time.Since(began), 30*time.Second)
		require.NoError(t, h.master.failure(disk1(1)))
		h.stop()
	})
}

// Regression: a full hard disk counted as hung while it listed its segments.
func TestAStartWaitsLongerForAListing(t *testing.T) {
	for takes, want := range map[time.Duration]error{time.Minute: nil, 2 * time.Minute: ErrHung} {
		bubbletest.Run(t, func(t *testing.T) {
			h, n := onThree(t)
			order(t, n, on(0), 1)
			h.stop()
			begin, end := h.hangIn(1, vfs.OpList)
			begin()
			time.AfterFunc(takes, end)
			h.start()
			require.ErrorIs(t, h.master.failure(disk1(1)), want)
			h.stop()
			time.Sleep(takes)
		})
	}
}

// New chunks reserve space without a call to the disk. Their success hid for minutes that no write ended.
func TestReservationsDoNotHideThatADiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		m := chainsOn(1, 1, on(0), on(1), on(2))
		const other = 9 // requests that fail on one chain are repeated on another one
		cfg := m.Chains[dataChain]
		cfg.Chain = other
		m.Chains[other] = cfg
		n.SetMap(m)
		waitForDataChain(t, n, on(0))
		putChunk(t, n, on(0), 1, 100, []byte{1}) // creates a segment
		release := make(chan struct{})
		h.hang[1].Store(&release)
		ctx, cancel := context.WithCancel(context.Background())
		var clients sync.WaitGroup
		clients.Go(func() {
			for i := byte(1); ctx.Err() == nil; i++ {
				hdr := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{i}}, Size: 1}
				if i == 1 {
					require.NoError(t, n.OpenChunk(ctx, dataChain, on(0), chain.Epoch{N: 1}, hdr))
					require.NoError(t, n.WriteChunk(ctx, dataChain, on(0), hdr.ID, 0, []byte{1}))
					clients.Go(func() { _ = n.SealChunk(ctx, dataChain, on(0), hdr.ID, data.Sums{crc([]byte{1})}) })
				}
				_ = n.OpenChunk(ctx, other, on(0), chain.Epoch{N: 1}, hdr)
				time.Sleep(time.Second)
			}
		})
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		cancel()
		clients.Wait()
		h.stop()
		close(release)
		synctest.Wait()
	})
}

// Frames are only queued for their writes. Each counted as progress, so a disk that hung stayed in use while uploads arrived.
func TestFramesDoNotHideThatADiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		h.segmentSize = 16 << 20
		begin, end := h.hangIn(1, vfs.OpWrite)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		waitForDataChain(t, n, on(0))
		const size, frame = chain.LargeChunk, chain.MaxFrame
		upload := func(i byte) {
			hdr := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{i}}, Size: size}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if n.OpenChunk(ctx, dataChain, on(0), chain.Epoch{N: 1}, hdr) == nil {
				_ = n.WriteChunk(ctx, dataChain, on(0), hdr.ID, 0, make([]byte, frame))
			}
		}
		upload(1) // creates a segment
		time.Sleep(time.Second)
		begin()
		for i := range byte(10) {
			upload(i + 2)
			time.Sleep(2 * time.Second)
		}
		failure := h.master.failure(disk1(1))
		end()
		h.stop()
		synctest.Wait()
		require.ErrorIs(t, failure, ErrHung)
	})
}

// Without requests, a dead disk used to count as live.
func TestIdleDiskFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		time.Sleep(15 * time.Second) // the stores write images, and record the end of their logs at 10 s
		h.disks[1].Fail(vfs.OpRead, func(op vfs.Op) bool { return strings.HasSuffix(op.Name, "/STORE") }, 0, true, vfs.ErrIO)
		h.disks[2].Fail(vfs.OpMutating, nil, 1<<30, false, nil)
		time.Sleep(40 * time.Second) // the rows are flushed at 60 s
		require.ErrorContains(t, h.master.failure(disk1(1)), "input/output error")
		require.NoError(t, h.master.failure(disk1(2)))
		require.Zero(t, h.disks[2].Seen(), "the probe writes nothing")
		h.stop()
		synctest.Wait()
	})
}

// The quarantine worker used to retry forever on a dead disk.
func TestIOErrorInTheQuarantineFailsTheDisk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		d := n.disks()[disk1(1)]
		require.False(t, d.failIfGone(&store.Error{Kind: store.ErrDamaged, Op: "list quarantine"}))
		require.True(t, d.failIfGone(&store.Error{Kind: store.ErrDamaged, Op: "list quarantine", Err: vfs.ErrIO}))
		synctest.Wait()
		require.ErrorContains(t, h.master.failure(disk1(1)), "list quarantine")
		h.stop()
		synctest.Wait()
	})
}

// Stop waits for a hanging disk only until the disk counts as failed.
func TestStopWithAHangingDisk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		learned := order(t, n, on(0), 1).Time
		release := make(chan struct{})
		h.hang[1].Store(&release)
		go func() {
			_, _ = n.Propose(context.Background(), indexChain, on(0), &tablet.Command{Op: chain.OpID{2}, ObservedTime: learned, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
		}()
		time.Sleep(time.Second)
		began := time.Now()
		h.stop()
		require.Less(t, time.Since(began), 20*time.Second)
		close(release)
		synctest.Wait()
	})
}

// Regression: if a store failed while it closed, the stop returned an error unless OnFail had run by then.
func TestStoreThatFailsWhileClosingDoesNotFailTheStop(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 1)
		cfg := h.config()
		cfg.Logger = slog.New(slog.DiscardHandler)
		d := newDisk(cfg.Disks[0])
		var err error
		d.st, err = store.Open(cfg.storeConfig(cfg.Disks[0], nil, nil)) // OnFail never runs
		require.NoError(t, err)
		h.disks[0].Fail(vfs.OpMutating, nil, 0, true, syscall.EIO)
		require.NoError(t, d.close())
		require.ErrorIs(t, d.closeErr, store.ErrFailed)
	})
}

// Regression: if a disk hung in statfs, no objects were removed from the others, status showed the space of
// none, and the process did not end. The disk did not fail.
func TestOnlyTheDiskThatHangsInStatfsFails(t *testing.T) {
	for _, stopEarly := range []bool{false, true} {
		bubbletest.Run(t, func(t *testing.T) {
			h := newHost(t, 3)
			hang, release := h.hangIn(1, vfs.OpUsage)
			n := h.start()
			n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
			order(t, n, on(0), 1)
			hang()
			time.Sleep(2 * time.Second)
			require.False(t, n.NearlyFull())
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			space := n.Stats(ctx)
			require.Len(t, space, 2)
			require.NotContains(t, space, disk1(1))
			if !stopEarly {
				waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
				n.SetMap(chainsOn(2, 2, on(0), on(2)))
				order(t, n, on(0), 2)
			}
			h.stop()
			require.ErrorContains(t, h.master.failure(disk1(1)), "a call to the disk has not finished for 15 s")
			require.NoError(t, h.master.failure(disk1(0)))
			require.NoError(t, h.master.failure(disk1(2)))
			release()
			synctest.Wait()
		})
	}
}

// Regression: a disk that hung while its replicas started kept the map from the replicas on all disks.
func TestSetMapDoesNotWaitForAHangingDisk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(1, vfs.OpRead)
		h.cacheBytes = noCache // rows are read from the disk
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		order(t, n, on(0), 1)
		require.NoError(t, n.disks()[disk1(1)].st.Maintain()) // writes the rows to the disk
		h.stop()
		n = h.start()
		hang()
		began := time.Now()
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		require.Zero(t, time.Since(began))
		order(t, n, on(0), 2)
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		release()
		h.stop()
	})
}

// A call that had to wait for a file descriptor and then hangs in the disk does not prevent
// the disk from failing.
func TestHangingDiskFailsAfterAShortageOfDescriptors(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		learned := order(t, n, on(0), 1).Time
		release := make(chan struct{})
		h.hang[1].Store(&release)
		calls := 0
		go func() { // as vfs.Patient does for each file that a store opens
			_ = vfs.WithDescriptor(func() error {
				if calls++; calls == 1 {
					return syscall.EMFILE
				}
				<-release
				return nil
			})
		}()
		go func() {
			_, _ = n.Propose(context.Background(), indexChain, on(0), &tablet.Command{Op: chain.OpID{2}, ObservedTime: learned, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
		}()
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		close(release)
		synctest.Wait()
	})
}

// stall counts checks rather than time on the clock, so that a process that was paused for
// an hour does not fail its disks.
func TestStallCountsChecksWithoutProgress(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 1)
		d := h.start().disks()[disk1(0)]
		time.Sleep(10 * time.Second)
		synctest.Wait()
		require.Equal(t, d.begun.Load(), d.finished.Load(), "every call that begins ends")
		var s stalls
		require.Zero(t, s.check(d))
		d.begin()
		require.Equal(t, 1, s.check(d))
		require.Equal(t, 2, s.check(d))
		begin := time.Now()
		opened := make(chan error, 1)
		go func() {
			opened <- vfs.WithDescriptor(func() error {
				if time.Since(begin) > 20*time.Second {
					return nil
				}
				return syscall.EMFILE
			})
		}()
		for range 19 {
			time.Sleep(time.Second)
			require.Zero(t, s.check(d), "waiting for a file descriptor is not a stall")
		}
		require.NoError(t, <-opened)
		require.Equal(t, 1, s.check(d))
		require.Equal(t, 2, s.check(d))
		d.begin()
		d.end()
		require.Zero(t, s.check(d), "another call finished, so the disk works")
		require.Equal(t, 1, s.check(d))
		d.end()
		require.Zero(t, s.check(d))
		require.Zero(t, s.check(d))
		h.stop()
	})
}

// fillDisk removes all free space from a disk and writes until its log waits for space.
func fillDisk(t *testing.T, h *host, n *Node, i int) {
	t.Helper()
	fillLog(t, n, i, func() { h.mems[i].SetCapacity(1) })
}

// fillLog calls fill and writes until the log of disk i waits for space.
func fillLog(t *testing.T, n *Node, i int, fill func()) {
	t.Helper()
	learned := order(t, n, on(0), 1).Time
	fill()
	// Each entry takes a block of the log, and the existing segments have some blocks left.
	ctx, cancel := context.WithCancel(context.Background())
	filled := make(chan struct{})
	defer func() { cancel(); <-filled }()
	go func() {
		defer close(filled)
		for i := uint64(1); ctx.Err() == nil; i++ {
			a, _ := n.Propose(ctx, indexChain, on(0), &tablet.Command{
				Op: chain.OpID{9, byte(i >> 8), byte(i)}, ObservedTime: learned, Stamp: max(learned, 1), Tablet: 1, Generation: 1,
				Bucket: chain.BucketID{7}, Action: &tablet.SetBucket{Row: tablet.BucketRow{Generation: i}},
			})
			learned = max(learned, a.Time)
			time.Sleep(time.Millisecond)
		}
	}()
	for !n.disks()[disk1(i)].st.WaitingForSpace() {
		time.Sleep(10 * time.Millisecond)
	}
}

// Regression: a disk without space for its log blocked the writes and reads of its chains.
// Such a disk is not broken, so it is reported as starved, not as failed, until it has
// space.
func TestDiskWithoutSpaceForItsLogIsStarved(t *testing.T) {
	longtest.SkipRace(t)
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		time.Sleep(time.Minute)
		require.Empty(t, h.master.starvedReason(disk1(1)))
		fillDisk(t, h, n, 1)
		waitFor(t, 20*time.Second, func() bool { return h.master.starvedReason(disk1(1)) != "" })
		require.Equal(t, "no space for its log for 15 s", h.master.starvedReason(disk1(1)))
		count := h.master.aliveCount(disk1(1))
		time.Sleep(10 * time.Second)
		require.Equal(t, count, h.master.aliveCount(disk1(1)), "it is not reported alive")
		require.NoError(t, h.master.failure(disk1(1)), "it has not failed")
		// The masters remove it from its chains, which then continue.
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		order(t, n, on(0), 3)
		// Once it has space, it works again.
		h.mems[1].SetCapacity(1 << 30)
		waitFor(t, 3*time.Second, func() bool { return h.master.starvedReason(disk1(1)) == "" })
		require.NoError(t, h.master.failure(disk1(1)))
		h.stop()
		synctest.Wait()
	})
}

// Regression: a disk without space never failed, even if it hung.
func TestDiskWithoutSpaceFailsIfItHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(1, vfs.OpUsage)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		fillDisk(t, h, n, 1)
		hang()
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		release()
		h.stop()
	})
}

// Regression: Stop blocked while a disk had no space.
func TestStopDoesNotWaitForSpace(t *testing.T) {
	for stage := range 3 { // at once; before the disk is starved; after it has left its chains
		bubbletest.Run(t, func(t *testing.T) {
			h, n := onThree(t)
			fillDisk(t, h, n, 1)
			time.Sleep(time.Duration(stage) * 10 * time.Second)
			members := []chain.ReplicaID{on(0), on(1), on(2)}
			if stage == 2 {
				members = []chain.ReplicaID{on(0), on(2)}
				n.SetMap(chainsOn(2, 2, members...))
				order(t, n, on(0), 3)
			}
			began := time.Now()
			h.stop()
			require.Less(t, time.Since(began), 2*time.Second)
			require.NoError(t, h.master.failure(disk1(1)), "it has not failed")
			require.Zero(t, h.master.lost(on(1), indexChain)+h.master.lost(on(1), dataChain), "it has lost nothing")
			synctest.Wait()
			// Once it has space, it opens again and serves its chains.
			h.mems[1].SetCapacity(1 << 30)
			n = h.start()
			require.NoError(t, n.disks()[disk1(1)].failure())
			n.SetMap(chainsOn(3, 3, members...))
			order(t, n, on(0), 4)
			h.stop()
			synctest.Wait()
		})
	}
}

// Regression: if the directory of a disk was removed while the node ran, the disk counted as
// full. The removal must be noticed even without requests.
func TestDiskFailsIfItsDirectoryIsRemoved(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		require.NoError(t, h.mems[1].RemoveAll("/d/store"))
		waitFor(t, 3*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		require.ErrorContains(t, h.master.failure(disk1(1)), "its directory is gone")
		require.False(t, h.master.info(disk1(1)).Full)
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		order(t, n, on(0), 3)
		h.stop()
		synctest.Wait()
	})
}

// An error because the store is closing does not mean that the replica lost data.
func TestReplicaOfAClosingStoreIsNotLost(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		r := n.replicas.lookup(address{indexChain, on(1)}).base()
		r.box.Post(storeError{&store.Error{Kind: store.ErrClosed, Op: "apply"}})
		synctest.Wait()
		require.True(t, r.ended.Load())
		require.Zero(t, h.master.lost(on(1), indexChain))
		h.stop()
	})
}

// A store that cannot open because its disk is full still has all its data. It is reported
// as starved, not as failed, so that nobody is told to empty its directory.
func TestStoreWithoutSpaceToOpenIsStarved(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		h.stop()
		h.disks[1].Fail(vfs.OpMutating, nil, 0, true, vfs.ErrNoSpace)
		n = h.start()
		require.Contains(t, h.master.starvedReason(disk1(1)), "disk full")
		require.NoError(t, h.master.failure(disk1(1)))
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		order(t, n, on(0), 2)
		h.stop()
		h.disks[1].Fail(0, nil, 0, false, nil)
		h.start()
		require.Empty(t, h.master.starvedReason(disk1(1)))
		require.NoError(t, h.master.failure(disk1(1)))
		h.stop()
		synctest.Wait()
	})
}
