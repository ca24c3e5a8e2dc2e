package replicate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/polled"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
)

// This file runs `catena replicate verify` and `copy-back`. Both visit every key, which takes longer than a request may. So they
// run as jobs in the background of one gateway, and the command polls them.

const (
	maxJobs     = 16
	maxFindings = 1000
	// jobLife is how long a job and its result last without a poll.
	jobLife = time.Minute
	// jobWait is how long a poll waits for the end of its job.
	jobWait = time.Second
	// throttledKeyTime is how long a job repeats a key that the target throttles.
	throttledKeyTime = time.Minute
)

// job is one verification or copy-back. It ends with its copier, so a change of the replication cancels it.
type job struct {
	*copier
	request adminapi.ReplicationJobRequest

	// wasCompared is set if the replication had finished its first comparison when a copy-back began.
	wasCompared bool
	// isOtherBucket is set if a copy-back finds that another bucket has written to the target. Dates then order no two writes.
	isOtherBucket bool

	mu    sync.Mutex
	state adminapi.ReplicationJob
}

// Job starts a job or polls one. It waits up to jobWait for the end.
func (s *Service) Job(ctx context.Context, in adminapi.ReplicationJobRequest) (out adminapi.ReplicationJob, err error) {
	id := in.Job
	if in.Action != adminapi.FollowJob {
		if id, err = s.startJob(ctx, in); err != nil {
			return out, err
		}
	}
	j, _, err := s.jobs.Poll(ctx, id)
	if err != nil {
		return out, refusal(errors.New("this node does not know the job; it has restarted, or --admin leads to several nodes"))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	out = j.state
	out.Job, out.Findings = id, nil
	if out.IsDone {
		out.Findings = slices.SortedFunc(slices.Values(j.state.Findings), func(a, b adminapi.ReplicationFinding) int { return strings.Compare(a.Key, b.Key) })
	}
	return out, nil
}

func (s *Service) startJob(ctx context.Context, in adminapi.ReplicationJobRequest) (id string, _ error) {
	r, err := s.find(ctx, in.Bucket, in.Target)
	if err != nil {
		return "", err
	}
	s.refresh(ctx)
	c := s.view.Load().copiers[r.ID]
	switch {
	case c == nil:
		return "", adminapi.Temporary(errors.New("this gateway has not read the replications yet"))
	case c.err != nil:
		return "", refusal(c.err)
	case len(c.Rules.Enabled()) == 0:
		return "", refusal(errors.New("no rule of this target is enabled"))
	}
	j := &job{copier: c, request: in, state: adminapi.ReplicationJob{Target: c.Target.URL()}}
	id, err = s.jobs.Start(c.ctx, j, j.run)
	if errors.Is(err, polled.ErrTooMany) {
		err = fmt.Errorf("this node already runs %d jobs", maxJobs)
	}
	if err != nil {
		return "", adminapi.Temporary(err)
	}
	return id, nil
}

func (j *job) run(ctx context.Context) {
	work := j.verify
	if j.request.Action == adminapi.CopyBack {
		work = j.copyBack
	}
	err := work(ctx)
	if err != nil && j.ctx.Err() != nil {
		err = errors.New("the replication was changed, or the server is stopping")
	}
	j.update(func(s *adminapi.ReplicationJob) {
		s.IsDone = true
		if err != nil {
			s.Error = redact(err, j.secret())
		}
	})
}

func (j *job) update(change func(*adminapi.ReplicationJob)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.state)
}

// addFinding lists a key in the result, and increments count, which points into j.state.
func (j *job) addFinding(count *int64, key, reason string) {
	j.update(func(s *adminapi.ReplicationJob) {
		*count++
		if len(s.Findings) < maxFindings {
			s.Findings = append(s.Findings, adminapi.ReplicationFinding{Key: key, Reason: reason})
		}
	})
}

// eachKey calls visit for each key of either side that a rule covers, several at once. A failure that concerns one key is listed.
func (j *job) eachKey(ctx context.Context, visit func(context.Context, plan.Pair) error) error {
	if err := j.ensureTarget(ctx, 0); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelChecks)
	for pair, err := range j.mergeListings(ctx, "", remote.Depth{IsDeep: true}) {
		if err != nil {
			g.Go(func() error { return err })
			break
		}
		if !j.Rules.Covers(pair.Key) {
			continue
		}
		g.Go(func() error {
			err := retry.Do(ctx, throttledKeyTime, s3client.IsThrottled, func() error { return visit(ctx, pair) })
			if err != nil && !isPermanent(err) && !j.affectsOnlyKey(ctx, err) {
				return err
			}
			if err != nil {
				j.addFinding(&j.state.Failed, pair.Key, redact(err, j.secret()))
			}
			j.update(func(s *adminapi.ReplicationJob) { s.Keys++ })
			return nil
		})
	}
	return g.Wait()
}
