package rewind

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"catena/s3api/objects"
)

// Begin returns the unfinished job for the request, or else stores a new one. It does not modify any key.
//
// A request with the same When resumes the job with its original time, even if When is a duration.
func (r *Runner) Begin(ctx context.Context, q Request) (j Job, resumed bool, err error) {
	j, source, err := r.newJob(ctx, q)
	if err != nil {
		return j, false, err
	}
	old, err := r.load(ctx, q)
	if err != nil {
		return j, false, err
	}
	if resumed, err = r.shouldResume(ctx, &j, &old); resumed || err != nil {
		return old, resumed, err
	}
	if q.Into == "" && old.ID != "" && !old.Done {
		if err := r.abandon(ctx, &old); err != nil {
			return j, false, err
		}
		return r.Begin(ctx, q)
	}
	j.ID, j.rev = rand.Text(), old.rev
	if err := r.save(ctx, &j); err != nil {
		return j, false, err
	}
	if q.Into != "" {
		// The job is stored first. After an interruption, the creation time shows that the bucket belongs to the job.
		_, err = r.cfg.Store.CreateBucket(ctx, objects.Bucket{
			Name: q.Into, Owner: source.Owner, Region: source.Region, Created: j.Started, IsLenient: source.IsLenient,
		})
		if objects.KindOf(err) == objects.KindBucketExists {
			err = refuseExisting(q.Into)
		}
	}
	// The job's versions must be newer than Started, so that a restore to that time undoes it.
	time.Sleep(time.Millisecond)
	return j, false, err
}

// abandon removes a job and waits for its step on this gateway. Otherwise the next job would mistake that step's writes for client writes.
func (r *Runner) abandon(ctx context.Context, j *Job) error {
	if err := j.kind().Cancel(ctx, r.cfg.Store, j.Bucket); err != nil {
		return err
	}
	r.mu.Lock()
	s := r.steps[j.ID]
	r.mu.Unlock()
	if s != nil {
		s.cancel()
		<-s.done
	}
	return nil
}

// newJob validates a request and returns an unsaved job without an ID.
func (r *Runner) newJob(ctx context.Context, q Request) (j Job, source objects.Bucket, err error) {
	j = Job{Request: q, Started: truncateToMillis(r.cfg.Now())}
	if j.At, err = ParseTime(q.When, j.Started); err != nil {
		return j, source, &Refusal{Reason: err.Error()}
	}
	if source, err = r.sourceBucket(ctx, q); err != nil {
		return j, source, err
	}
	switch {
	case j.At.After(j.Started):
		err = refuse("%s is in the future: the server's clock shows %s", formatTime(j.At), formatTime(j.Started))
	case j.At.Before(source.Created):
		err = refuse("bucket %s did not exist at %s: it was created at %s", q.Bucket, formatTime(j.At), formatTime(source.Created))
	}
	return j, source, err
}

// sourceBucket returns the bucket that a request reads, if its versioning state allows the request.
func (r *Runner) sourceBucket(ctx context.Context, q Request) (objects.Bucket, error) {
	b, err := r.cfg.Store.Bucket(ctx, q.Bucket)
	switch {
	case objects.KindOf(err) == objects.KindNoSuchBucket:
		return b, refuse("bucket %s does not exist", q.Bucket)
	case err != nil:
		return b, err
	case b.IsMigrating:
		return b, refuse("bucket %s is being migrated or is a replica, so its history may be incomplete: run `catena migrate finish` or `catena replicate promote` first", q.Bucket)
	case b.Versioning == objects.Unversioned:
		return b, refuse("bucket %s has never had versioning, so it has no earlier states", q.Bucket)
	case b.Versioning == objects.VersioningSuspended && q.Into == "":
		return b, refuseSuspended(q.Bucket)
	}
	return b, nil
}

func refuseSuspended(bucket string) error {
	return refuse("versioning of bucket %s is suspended, so a restore would replace versions: enable it first, or clone the bucket", bucket)
}

func refuseExisting(bucket string) error {
	return refuse("bucket %s exists and is not an unfinished clone of this bucket: choose another name", bucket)
}

// shouldResume reports whether the new job j resumes the stored job old. It returns a Refusal if j can neither resume nor replace it.
func (r *Runner) shouldResume(ctx context.Context, j, old *Job) (bool, error) {
	same := old.Prefix == j.Prefix && (old.When == j.When || old.At.Equal(j.At))
	if j.Into == "" {
		switch {
		case old.ID == "" || old.Done || j.Restart:
			return false, nil
		case !same:
			reason := fmt.Sprintf("bucket %s has an unfinished restore to %s with prefix %q: repeat that one, or abandon it with --restart",
				j.Bucket, formatTime(old.At), old.Prefix)
			return false, &Refusal{Reason: reason, NeedsRestart: true}
		}
		return true, nil
	}
	exists, owned, err := r.checkTarget(ctx, j.Into, old)
	switch {
	case err != nil || !exists:
		return false, err
	case !owned:
		return false, refuseExisting(j.Into)
	case old.Done:
		return false, refuse("bucket %s is already a finished clone of %s at %s", j.Into, j.Bucket, formatTime(old.At))
	case !same:
		return false, refuse("bucket %s is an unfinished clone at %s with prefix %q: repeat that one, or choose another name",
			j.Into, formatTime(old.At), old.Prefix)
	}
	return true, nil
}

// checkTarget reports whether a bucket exists, and whether the job has created it.
func (r *Runner) checkTarget(ctx context.Context, name string, j *Job) (exists, owned bool, err error) {
	b, err := r.cfg.Store.Bucket(ctx, name)
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return false, false, nil
	}
	return err == nil, err == nil && j.ID != "" && b.Created.Equal(j.Started), err
}
