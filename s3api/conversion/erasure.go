package conversion

import (
	"context"
	"strings"
	"time"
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
	stageDone  stage = "done"
)

var nextStage = map[stage]stage{
	stageUploads: stageWrites, stageWrites: stageRecheck, stageRecheck: stageReleases, stageReleases: stageLeftovers,
	stageLeftovers: stageErase, stageErase: stageDone,
}

// erasingPrefix begins the id of a job that has these stages. A gateway of an older release can run its pass. It then drops the
// fields that it does not know, but keeps the id.
const erasingPrefix = "erasing-"

// stage returns the stage of a job. It is empty during the pass, and after that of a job from an older release.
func (j *storedJob) stage() stage {
	if j.Stage == "" && !j.Finished.IsZero() && strings.HasPrefix(j.ID, erasingPrefix) {
		return stageUploads
	}
	return j.Stage
}

// advance moves a job to its next stage.
func (j *storedJob) advance(now time.Time) {
	j.Stage = nextStage[j.stage()]
	switch j.Stage {
	case stageRecheck:
		j.AfterKey, j.AfterVersion, j.Failed = nil, "", 0 // it meets the failed versions again
	case stageDone:
		j.Erased = now.UTC().Truncate(time.Second)
	}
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

// plainBefore returns the time from which on all gateways encrypt new writes. Started is rounded down.
func (j *storedJob) plainBefore() time.Time { return j.Started.Add(time.Second + settleTime) }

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
	// Uploads waits until a bucket has no unencrypted multipart upload from before a time.
	Uploads(ctx context.Context, bucket string, before time.Time) ([]Wait, error)
	// TabletTime returns a tablet time that none of the bucket's release rows exceeds.
	TabletTime(ctx context.Context, bucket string) (int64, error)
	// Releases waits until the bucket has no release row up to a tablet time.
	Releases(ctx context.Context, bucket string, upTo int64) ([]Wait, error)
	// Leftovers waits until no store keeps content of the bucket that was written before a time, and that no row refers to.
	// A store that has found none need not look again for the same job.
	Leftovers(ctx context.Context, job, bucket string, before time.Time) ([]Wait, error)
	// Erase waits until no file of any store has what was deleted before the first call for the job.
	Erase(ctx context.Context, job string) ([]Wait, error)
}

// Erasure is a job, and the state of the removal of its plaintext.
type Erasure struct {
	EncryptionJob
	// Waits is empty unless the pass has finished and the removal is under way.
	Waits []Wait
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
	return Erasure{EncryptionJob: j.EncryptionJob, Waits: waits}, nil
}

// EncryptedBuckets returns the buckets that have a job, with the revs of their jobs.
func EncryptedBuckets(ctx context.Context, s EncryptionStore) (map[string]uint64, error) {
	return s.SettingRevs(ctx, jobSetting)
}

// waits returns what the stage of a job waits for. It sets ReleasedUpTo if the stage needs that.
func (j *storedJob) waits(ctx context.Context, e Eraser, bucket string) (waits []Wait, err error) {
	switch j.stage() {
	case stageUploads:
		return e.Uploads(ctx, bucket, j.plainBefore())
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
		return e.Leftovers(ctx, j.ID+"/"+string(j.stage()), bucket, j.plainBefore())
	case stageErase:
		return e.Erase(ctx, j.ID)
	}
	return []Wait{{Reason: "host", Detail: "a gateway of the newer release that has continued this job"}}, nil
}

// runErasures advances the stages of all jobs until ctx ends. It runs beside the passes, because the stores stop erasing unless
// they are asked regularly.
func (e *Encrypter) runErasures(ctx context.Context) {
	idle := map[string]uint64{} // the revs of the jobs that have no stage to wait for
	for sleep(ctx, pollEvery) == nil {
		stillIdle := map[string]uint64{}
		for bucket, rev := range e.listJobs(ctx) {
			if idle[bucket] == rev {
				stillIdle[bucket] = rev
				continue
			}
			isIdle, err := e.advanceStages(ctx, bucket)
			if isIdle {
				stillIdle[bucket] = rev
			}
			if err != nil && ctx.Err() == nil && !isJobLost(err) {
				e.cfg.Logger.WarnContext(ctx, "removal of plaintext failed; retrying later", "bucket", bucket, "err", err)
			}
		}
		idle = stillIdle
	}
}

// advanceStages completes all stages of a job that wait for nothing. isIdle is set if there is nothing to do until the job changes.
func (e *Encrypter) advanceStages(ctx context.Context, bucket string) (isIdle bool, err error) {
	for {
		j, err := loadJob(ctx, e.cfg.Store, bucket)
		if err != nil {
			return false, err
		}
		if j.stage() == "" || j.stage() == stageRecheck || j.stage() == stageDone {
			return true, nil
		}
		storedUpTo := j.ReleasedUpTo
		waits, err := j.waits(ctx, e.cfg.Eraser, bucket)
		if err != nil || len(waits) > 0 && j.ReleasedUpTo == storedUpTo {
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
