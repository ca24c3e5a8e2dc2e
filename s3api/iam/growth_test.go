package iam

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

// Regression: an account with a quota of 1 MiB tagged a large user again and again. The log filled the disk, and only later
// changes could free it.
func TestRepeatedChangesOfALargeUserTakeLittleSpace(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		const size, changes = 180 << 10, 120
		large, key := a.addUser("large")
		a.update(edit(large, padPolicy(size)))
		b.latest()
		user, began := a.identity(key), time.Now()
		for range changes {
			require.NoError(t, a.Update(t.Context(), user, edit(large, touch)))
		}
		require.InDelta(t, (2*size*changes-writeBurst)/writeRate, time.Since(began).Seconds(), 1)
		require.InDelta(t, largeLogBytes, sizeOf(a.records(logPrefix)), size)
		require.EqualValues(t, changes, b.latest().ByID(large.ID).LastVersion, "a gateway that missed entries loads the records")

		began = time.Now()
		require.NoError(t, a.Update(t.Context(), &a.keys.Load().root.identity, edit(large, deactivate)))
		require.Zero(t, time.Since(began), "the root does not wait for its users")
	})
}

func TestWhichLargeEntriesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const half = largeLogBytes / 2
		l := largeEntries{}.with(1, half).with(2, largeEntryBytes).with(3, half)
		require.Empty(t, l.with(4, half).deletions(), "another gateway may still need it")
		time.Sleep(minLogAge)
		require.Empty(t, l.deletions())
		first := []objects.Record{{Name: logName(1)}}
		require.Equal(t, first, l.with(4, half).deletions())
		require.Equal(t, first, l.with(4, half).with(4, half).deletions(), "the retry replaces the attempt")
		require.Empty(t, l.with(1+logLength, half).deletions(), "that transaction deletes it anyway")
	})
}

type waitCounter struct{ waiting atomic.Int64 }

func (w *waitCounter) BeginWait() { w.waiting.Add(1) }
func (w *waitCounter) EndWait()   { w.waiting.Add(-1) }

// Regression: queued changes held all request slots of the server, which did not know that they were waiting.
func TestQueuedChangesCanBePreempted(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, _ := a.addUser("user")
		a.latency = time.Second
		go a.update(edit(user, touch))
		synctest.Wait()
		var waits waitCounter
		ctx, cancel := context.WithCancel(stage.WithWaiter(stage.With(t.Context(), &stage.Times{}), &waits))
		result := make(chan error)
		go func() { result <- a.Update(ctx, nil, edit(user, touch)) }()
		synctest.Wait()
		require.EqualValues(t, 1, waits.waiting.Load())
		cancel()
		require.Equal(t, Throttling, codeOf(<-result))
		require.Zero(t, waits.waiting.Load())
		time.Sleep(time.Minute) // the first change finishes
	})
}
