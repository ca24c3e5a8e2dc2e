package rows

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// A writer that waits at the gate gets an error if the store closes on a full disk.
func TestGateOfAClosingStore(t *testing.T) {
	closing := make(chan struct{})
	d := &DB{cfg: Config{Closing: closing}, gate: newGate(1), noSpace: make(chan struct{})}
	d.gate.wrote(2)
	d.outOfSpace()
	select {
	case <-d.noSpace:
		require.Fail(t, "the store is not closing yet")
	default:
	}
	close(closing)
	d.outOfSpace()
	d.outOfSpace()
	require.ErrorIs(t, d.gate.wait(storeerr.NewFailure("d", nil), d.noSpace, func() (<-chan struct{}, error) { return nil, nil }), storeerr.Closed)
}

// Regression: a flush that began late wrote all that had closed the gate. The gate waited for another one, which never
// began, so the store accepted no more writes.
func TestGateOpensAfterAFlushThatWroteEverything(t *testing.T) {
	for _, during := range []int64{0, 1} { // how far the writes before the end of the flush exceed the limit
		synctest.Test(t, func(t *testing.T) {
			position := uint64(0)
			d := open(t, vfs.NewMem(), &position)
			d.gate.wrote(d.gate.limit + during)
			require.NoError(t, d.Flush())
			synctest.Wait()
			d.gate.wrote(1)
			require.NoError(t, d.Commit(d.NewBatch(), nil))
			require.NoError(t, d.Close())
		})
	}
}
