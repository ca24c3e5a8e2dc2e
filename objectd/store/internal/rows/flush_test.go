package rows

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// Regression: each tablet that split during a slow flush took another memtable.
func TestFlushesDuringASlowOneShareTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 20
		diskAnswers := make(chan struct{})
		fs := &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.HasSuffix(op.Name, ".sst") {
				<-diskAnswers
			}
			return nil
		}}
		position := uint64(0)
		d := open(t, fs, &position)
		var flushes sync.WaitGroup
		for range callers {
			position++
			b := d.NewBatch()
			require.NoError(t, d.Commit(b, nil))
			require.NoError(t, b.Close())
			committed := position
			flushes.Go(func() {
				assert.NoError(t, d.Flush())
				durable, err := d.ReadPosition(true)
				assert.NoError(t, err)
				assert.GreaterOrEqual(t, durable, committed)
			})
			synctest.Wait()
		}
		memtables := d.Metrics().MemTable.Count
		close(diskAnswers)
		flushes.Wait()
		flushed := d.Metrics().Flush.Count
		require.NoError(t, d.Close())
		require.EqualValues(t, 2, memtables)
		require.EqualValues(t, 2, flushed)
	})
}
