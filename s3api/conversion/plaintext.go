package conversion

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/s3api/internal/storedjob"
)

// The pass of an EncryptionJob leaves the plaintext in the files of the stores. The stages after it remove that. Each stage waits for a
// condition, and the job stores which one is next. So any gateway can continue, and a crash only repeats a check.

// stage is the part of a job that follows its pass. The values are stored.
type stage string

// The stages, in their order.
const (
	// stageUploads waits for the unencrypted multipart uploads. They have plaintext, and become unencrypted versions.
	stageUploads stage = "uploads"
	// stageWrites waits for the long unencrypted writes in progress. No row refers to their chunks yet, so they look like leftovers.
	stageWrites stage = "writes"
	// stageRecheck is a second pass, for the versions that have appeared behind the first one.
	stageRecheck stage = "recheck"
	// stageReleases waits until the chunks of replaced and deleted versions are removed.
	stageReleases stage = "releases"
	// stageLeftovers waits until no store keeps a copy that it could pass to another one.
	stageLeftovers stage = "leftovers"
	// stageErase waits until all stores have erased what they have deleted.
	stageErase stage = "erase"
	// stageVerify is a last pass, which changes no version. If it finds an unencrypted one, the stages begin again.
	stageVerify stage = "verify"
	stageDone   stage = "done"
)

var nextStage = map[stage]stage{
	stageUploads: stageWrites, stageWrites: stageRecheck, stageRecheck: stageReleases, stageReleases: stageLeftovers,
	stageLeftovers: stageErase, stageErase: stageVerify, stageVerify: stageDone,
}

// stagedPrefix begins the id of a job that has these stages. A gateway of an older release can run its pass. It then drops the
// fields that it does not know, but keeps the id.
const stagedPrefix = "erasing-"

// stage returns the stage of a job. It is empty during the pass, and after that of a job from an older release.
func (j *storedJob) stage() stage {
	if j.Stage == "" && !j.Finished.IsZero() && strings.HasPrefix(j.ID, stagedPrefix) {
		return stageUploads
	}
	return j.Stage
}

// hasPass reports whether the next step of a job is a pass over the versions.
func (j *storedJob) hasPass() bool {
	return j.isRunning() || j.stage() == stageRecheck || j.stage() == stageVerify
}

// advance moves a job to its next stage.
func (j *storedJob) advance(now time.Time) {
	j.Stage = nextStage[j.stage()]
	if j.Stage == stageVerify && j.Failed > 0 { // it would find the failed versions forever, and such a job promises nothing
		j.Stage = stageDone
	}
	j.AfterKey, j.AfterVersion, j.DoneStores = nil, "", nil
	switch j.Stage {
	case stageRecheck:
		j.Failed = 0 // it meets the failed versions again
	case stageDone:
		j.Erased = now.UTC().Truncate(time.Second)
	}
}

// repeatStages returns a job to its first stage.
func (j *storedJob) repeatStages() {
	j.Stage, j.ReleasedUpTo = stageUploads, 0
	j.Round++
}

// endPass records the end of the first or the second pass.
func (j *storedJob) endPass(now time.Time) {
	if j.isRunning() {
		j.Finished, j.Stage = now.UTC().Truncate(time.Second), stageUploads
	} else {
		j.advance(now)
	}
	j.Error = ""
}

// Wait is something that must happen before no file has a bucket's plaintext.
type Wait struct {
	// Reason is a fixed word for programs. Detail completes the sentence "It waits for", for people.
	Reason, Detail string
	// Until is about when it ends. It is zero if that is unknown.
	Until time.Time
}

// Eraser finds and removes the plaintext that a pass has left. A method returns no Wait and no error once its condition
// holds. It does not block until then.
type Eraser interface {
	// Uploads waits until a bucket has no unencrypted multipart upload.
	Uploads(ctx context.Context, bucket string) ([]Wait, error)
	// TabletTime returns a tablet time that none of the bucket's release rows and stamps exceeds.
	TabletTime(ctx context.Context, bucket string) (int64, error)
	// Releases waits until the bucket has no release row up to a tablet time.
	Releases(ctx context.Context, bucket string, upTo int64) ([]Wait, error)
	// Leftovers waits until no store keeps content of the task's bucket that has a stamp up to a tablet time, and that no row refers to.
	Leftovers(ctx context.Context, task *StoreTask, upTo int64) ([]Wait, error)
	// Erase waits until no file of any store has what was deleted before the first call for the task.
	Erase(ctx context.Context, task *StoreTask) ([]Wait, error)
	// IsEncrypted reports whether all of a version is encrypted.
	IsEncrypted(ctx context.Context, bucket, key, version string) (bool, error)
}

// StoreTask is work that each store must complete once.
type StoreTask struct {
	// ID identifies the task among those of Bucket, which has one at a time.
	Bucket, ID string
	// Done has the stores that have completed it. The Eraser adds to them, and does not ask them again.
	Done []chain.StoreID
}

// Erasure is a job, and the state of the removal of its plaintext. It has nothing to do with erasure coding.
type Erasure struct {
	EncryptionJob
	// Waits is empty unless the pass has finished and the removal is under way.
	Waits []Wait
	// CoversNewWrites is set if the job will still encrypt and erase all that is written until now.
	CoversNewWrites bool
}

// ErasureProgress returns the last job of a bucket, and asks what it waits for now.
func ErasureProgress(ctx context.Context, s EncryptionStore, e Eraser, bucket string) (Erasure, error) {
	j, err := loadJob(ctx, s, bucket)
	if err != nil || j.stage() == "" || j.stage() == stageDone {
		return Erasure{EncryptionJob: j.EncryptionJob}, err
	}
	waits, err := j.waits(ctx, e, bucket)
	if err != nil {
		waits = []Wait{{Reason: "unavailable", Detail: "the cluster to answer: " + err.Error()}}
	}
	if len(waits) == 0 {
		waits = []Wait{{Reason: "next_step", Detail: "its next step, which begins within seconds unless the disks are full"}}
	}
	return Erasure{EncryptionJob: j.EncryptionJob, Waits: waits, CoversNewWrites: j.stage() == stageUploads}, nil
}

// EncryptedBuckets returns the buckets that have a job, with the revs of their jobs.
func EncryptedBuckets(ctx context.Context, s EncryptionStore) (map[string]uint64, error) {
	return s.SettingRevs(ctx, encryptionJobs.Setting)
}

// waits returns what the stage of a job waits for. It adds what it learns to the job.
func (j *storedJob) waits(ctx context.Context, e Eraser, bucket string) (waits []Wait, err error) {
	task := &StoreTask{Bucket: bucket, ID: fmt.Sprintf("%s/%d/%s", j.ID, j.Round, j.stage()), Done: j.DoneStores}
	switch j.stage() {
	case stageUploads:
		waits, err = e.Uploads(ctx, bucket)
		if err == nil && len(waits) == 0 {
			j.PlainUpTo, err = e.TabletTime(ctx, bucket)
		}
		return waits, err
	case stageReleases:
		if j.ReleasedUpTo == 0 {
			j.ReleasedUpTo, err = e.TabletTime(ctx, bucket)
		}
		if err != nil {
			return nil, err
		}
		return e.Releases(ctx, bucket, j.ReleasedUpTo)
	case stageRecheck:
		return []Wait{{Reason: "recheck", Detail: "a second pass, which finds versions that were being written during the first"}}, nil
	case stageWrites, stageLeftovers:
		waits, err = e.Leftovers(ctx, task, j.PlainUpTo)
		j.DoneStores = task.Done
		return waits, err
	case stageErase:
		waits, err = e.Erase(ctx, task)
		j.DoneStores = task.Done
		return waits, err
	case stageVerify:
		return []Wait{{Reason: "recheck", Detail: "a last pass, which checks that no unencrypted version has appeared"}}, nil
	}
	return []Wait{{Reason: "host", Detail: "a gateway of the newer release that has continued this job"}}, nil
}

// runStages advances the stages of all jobs until ctx ends. It runs beside the passes, so that a long pass delays no other job.
func (e *Encrypter) runStages(ctx context.Context) {
	idle := map[string]uint64{} // the revs of the jobs that have no stage to wait for
	for retry.Pause(ctx, pollEvery) {
		revs := e.listJobs(ctx)
		maps.DeleteFunc(idle, func(bucket string, rev uint64) bool { return revs[bucket] != rev })
		storedjob.RunEach(ctx, revs, e.cfg.Logger, "removal of plaintext failed; retrying later", func(bucket string) error {
			if idle[bucket] == revs[bucket] {
				return nil
			}
			isIdle, err := e.advanceStages(ctx, bucket)
			if isIdle {
				idle[bucket] = revs[bucket]
			}
			return err
		})
	}
}

// advanceStages completes all stages of a job that wait for nothing. isIdle is set if there is nothing to do until the job changes.
func (e *Encrypter) advanceStages(ctx context.Context, bucket string) (isIdle bool, err error) {
	for {
		j, err := loadJob(ctx, e.cfg.Store, bucket)
		if err != nil {
			return false, err
		}
		if j.stage() == "" || j.hasPass() || j.stage() == stageDone {
			return true, nil
		}
		stored := j
		waits, err := j.waits(ctx, e.cfg.Eraser, bucket)
		hasLearned := j.ReleasedUpTo != stored.ReleasedUpTo || len(j.DoneStores) != len(stored.DoneStores)
		if err != nil || len(waits) > 0 && !hasLearned {
			return false, err
		}
		if len(waits) == 0 {
			j.advance(time.Now())
		}
		if err := saveJob(ctx, e.cfg.Store, bucket, j); err != nil {
			return false, err
		}
	}
}
