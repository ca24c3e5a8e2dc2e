package replicate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
)

const (
	maxJobs     = 16
	maxFindings = 1000
	// jobLife is how long a job and its result last without a request for it.
	jobLife = time.Minute
	// jobWait is how long a request waits for the end of its job.
	jobWait = time.Second
	// throttledKeyTime is how long a job repeats a key that the target throttles.
	throttledKeyTime = time.Minute
)

// job is a pass that an operator waits for. One object can take longer than a request may, so it runs in the background.
type job struct {
	*copier
	request adminapi.ReplicationJobRequest
	done    chan struct{}
	expiry  *time.Timer
	// wasCompared is set if the replication had finished its first comparison when a copy-back began.
	wasCompared bool

	noting sync.Mutex
	state  adminapi.ReplicationJob
}

// Job starts or follows a verification, or the copying back of objects. It waits up to a second for the end.
func (s *Service) Job(ctx context.Context, in adminapi.ReplicationJobRequest) (adminapi.ReplicationJob, error) {
	var j *job
	var err error
	if in.Action == adminapi.FollowJob {
		j, err = s.findJob(in.Job)
	} else {
		j, err = s.startJob(ctx, in)
	}
	if err != nil {
		return adminapi.ReplicationJob{}, err
	}
	j.expiry.Reset(jobLife)
	select {
	case <-j.done:
	case <-time.After(jobWait):
	case <-ctx.Done():
	}
	j.noting.Lock()
	defer j.noting.Unlock()
	out := j.state
	out.Findings = nil
	if out.IsDone {
		out.Findings = slices.SortedFunc(slices.Values(j.state.Findings), func(a, b adminapi.ReplicationFinding) int { return strings.Compare(a.Key, b.Key) })
	}
	return out, nil
}

func (s *Service) findJob(id string) (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[id]; j != nil {
		return j, nil
	}
	return nil, refusal(errors.New("this node does not know the job; it has restarted, or --admin leads to several nodes"))
}

func (s *Service) startJob(ctx context.Context, in adminapi.ReplicationJobRequest) (*job, error) {
	r, err := s.find(ctx, in.Bucket, in.Target)
	if err != nil {
		return nil, err
	}
	s.refresh(ctx)
	c := s.view.Load().copiers[r.ID]
	switch {
	case c == nil:
		return nil, adminapi.Temporary(errors.New("this gateway has not read the replications yet"))
	case c.err != nil:
		return nil, refusal(c.err)
	case len(c.Rules.Enabled()) == 0:
		return nil, refusal(errors.New("no rule of this target is enabled"))
	}
	j := &job{copier: c, request: in, done: make(chan struct{}), state: adminapi.ReplicationJob{Job: rand.Text(), Target: c.Target.URL()}}
	if !s.addJob(j) {
		return nil, adminapi.Temporary(fmt.Errorf("this node already runs %d jobs", maxJobs))
	}
	jobCtx, cancel := context.WithCancel(c.ctx)
	j.expiry = time.AfterFunc(jobLife, func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.jobs, j.state.Job)
	})
	if !s.spawn(func() { j.run(jobCtx) }) {
		return nil, adminapi.Temporary(errors.New("the server is stopping"))
	}
	return j, nil
}

// addJob reports whether there is room for another running job.
func (s *Service) addJob(j *job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	running := 0
	for _, other := range s.jobs {
		select {
		case <-other.done:
		default:
			running++
		}
	}
	if running < maxJobs {
		s.jobs[j.state.Job] = j
	}
	return running < maxJobs
}

func (j *job) run(ctx context.Context) {
	defer close(j.done)
	work := j.verify
	if j.request.Action == adminapi.CopyBack {
		work = j.copyBack
	}
	err := work(ctx)
	if err != nil && j.ctx.Err() != nil {
		err = errors.New("the replication was changed, or the server is stopping")
	}
	j.note(func(s *adminapi.ReplicationJob) {
		s.IsDone = true
		if err != nil {
			s.Error = scrub(err, j.secret())
		}
	})
}

func (j *job) note(change func(*adminapi.ReplicationJob)) {
	j.noting.Lock()
	defer j.noting.Unlock()
	change(&j.state)
}

// list adds a key to the findings, and increments one of the counts in the state.
func (j *job) list(count *int64, key, reason string) {
	j.note(func(s *adminapi.ReplicationJob) {
		*count++
		if len(s.Findings) < maxFindings {
			s.Findings = append(s.Findings, adminapi.ReplicationFinding{Key: key, Reason: reason})
		}
	})
}

// eachKey calls visit for each key of either side that a rule covers, several at once. A failure that concerns one key is listed.
func (j *job) eachKey(ctx context.Context, visit func(context.Context, plan.Pair) error) error {
	if err := j.prepare(ctx, 0); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelChecks)
	for pair, err := range j.pairs(ctx, "", remote.Depth{IsDeep: true}) {
		if err != nil {
			g.Go(func() error { return err })
			break
		}
		if !j.Rules.Covers(pair.Key) {
			continue
		}
		g.Go(func() error {
			err := retry.Do(ctx, throttledKeyTime, s3client.IsThrottled, func() error { return visit(ctx, pair) })
			if err != nil && !isLasting(err) && !j.concernsKey(ctx, err) {
				return err
			}
			if err != nil {
				j.list(&j.state.Failed, pair.Key, scrub(err, j.secret()))
			}
			j.note(func(s *adminapi.ReplicationJob) { s.Keys++ })
			return nil
		})
	}
	return g.Wait()
}
