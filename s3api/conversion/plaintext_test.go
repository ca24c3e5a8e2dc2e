package conversion

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// heldEraser waits in the method that held names, or fails there.
type heldEraser struct {
	*cluster.Cluster
	held  string
	fails bool
	// onTask is called with each task for the stores, if it is set. upTo is 0 in stageErase.
	onTask func(task *StoreTask, upTo int64)
}

func (e heldEraser) wait(method string) ([]Wait, error) {
	switch {
	case method != e.held:
		return nil, nil
	case e.fails:
		return nil, errors.New("injected")
	}
	return []Wait{{Reason: method}}, nil
}

func (e heldEraser) Uploads(context.Context, string) ([]Wait, error) {
	return e.wait("uploads")
}
func (e heldEraser) TabletTime(context.Context, string) (int64, error) {
	return time.Now().UnixMilli(), nil
}
func (e heldEraser) Releases(context.Context, string, int64) ([]Wait, error) {
	return e.wait("releases")
}
func (e heldEraser) Leftovers(_ context.Context, task *StoreTask, upTo int64) ([]Wait, error) {
	e.onTask(task, upTo)
	return e.wait("leftovers")
}
func (e heldEraser) Erase(_ context.Context, task *StoreTask) ([]Wait, error) {
	e.onTask(task, 0)
	return e.wait("erase")
}

// erase runs a new Encrypter for five minutes.
func (f *jobFixture) erase(e heldEraser) Erasure {
	e.Cluster = f.store
	if e.onTask == nil {
		e.onTask = func(*StoreTask, int64) {}
	}
	ctx, cancel := context.WithTimeout(f.Context(), 5*time.Minute)
	defer cancel()
	NewEncrypter(EncrypterConfig{Store: f.store, Eraser: e}).Run(ctx)
	job, err := ErasureProgress(f.Context(), f.store, e, "b")
	require.NoError(f, err)
	return job
}

func TestJobIsErasedOnlyAfterAllStages(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		for _, held := range []string{"uploads", "leftovers", "releases", "erase"} {
			job := f.erase(heldEraser{held: held, fails: true})
			require.Zero(f, job.Erased)
			require.Equal(f, "unavailable", job.Waits[0].Reason)
			job = f.erase(heldEraser{held: held})
			require.Zero(f, job.Erased)
			require.Equal(f, []Wait{{Reason: held}}, job.Waits)
			require.Equal(f, held == "uploads", job.CoversNewWrites)
		}
		job := f.erase(heldEraser{})
		require.NotZero(f, job.Erased)
		require.Empty(f, job.Waits)
	})
}

func TestSecondPassEncryptsLateVersions(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		f.mem.RemoveChunk(f.mem.ChunkIDs()[0])
		require.NotZero(f, f.erase(heldEraser{held: "uploads"}).Finished)
		_, err := f.store.Put(f.Context(), objects.Put{Bucket: "b", Key: "0"}, contentBody{bytes.NewReader(content)})
		require.NoError(f, err)
		job := f.erase(heldEraser{})
		require.Equal(f, versions, f.encrypted())
		require.Equal(f, []int64{versions, versions, 1}, []int64{job.Checked, job.Encrypted, job.Failed})
	})
}

func TestVersionBehindTheSecondPassIsEncryptedAndErased(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		encryptedAt := map[string]int{} // by task
		e := heldEraser{held: "erase", onTask: func(task *StoreTask, upTo int64) {
			if upTo == 0 && encryptedAt[task.ID] == 0 {
				encryptedAt[task.ID] = f.encrypted()
			}
		}}
		f.erase(e)
		_, err := f.store.Put(f.Context(), objects.Put{Bucket: "b", Key: "late"}, contentBody{bytes.NewReader(content)})
		require.NoError(f, err)
		e.held = ""
		require.NotZero(f, f.erase(e).Erased)
		require.ElementsMatch(f, []int{versions, versions + 1}, slices.Collect(maps.Values(encryptedAt)))
	})
}

func TestChecksCoverThePartsOfOlderUploads(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		f.erase(heldEraser{held: "uploads"})
		lastPart := time.Now().UnixMilli()
		checks := map[string]bool{}
		f.erase(heldEraser{onTask: func(task *StoreTask, upTo int64) {
			if upTo != 0 {
				checks[task.ID] = upTo >= lastPart
			}
		}})
		require.Equal(f, []bool{true, true}, slices.Collect(maps.Values(checks)))
	})
}

func TestJobRemembersDoneStoresWithinAStage(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		asked := map[string]int{} // by task
		e := heldEraser{onTask: func(task *StoreTask, _ int64) {
			if len(task.Done) == 0 {
				asked[task.ID]++
				task.Done = []chain.StoreID{{1}}
			}
		}}
		for _, e.held = range []string{"leftovers", "erase", "erase", ""} {
			f.erase(e)
		}
		require.Equal(f, []int{1, 1, 1}, slices.Collect(maps.Values(asked)))
	})
}

// A gateway of an older release stores a finished pass without a stage.
func TestPassOfAnOlderGateway(t *testing.T) {
	for name, startedByOlder := range map[string]bool{"in a new job": false, "in its own job": true} {
		t.Run(name, func(t *testing.T) {
			withJob(t, func(f *jobFixture) {
				j, err := loadJob(f.Context(), f.store, "b")
				require.NoError(f, err)
				j.Finished = time.Now()
				if startedByOlder {
					j.ID = "OLDER"
				}
				require.NoError(f, saveJob(f.Context(), f.store, "b", j))
				job := f.erase(heldEraser{})
				require.Equal(f, startedByOlder, job.Erased.IsZero())
				require.Empty(f, job.Waits)
			})
		})
	}
}
