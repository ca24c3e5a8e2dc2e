package standby

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
)

// This file summarizes the keys that could not be copied to a standby. One failed key stops the time up to which the copy is
// complete. So the status also has exceptions: some of the failed keys, and the later time up to which all else is copied.

// Exceptions name at most maxExceptions keys in maxExceptionBytes of JSON, because a promotion must store them even if the disks
// are full.
const maxExceptions, maxExceptionBytes = 10, 4 << 10

// exceptionsOf returns the failed changes of some reports, or nil if there are none. The caller sets the time.
func (s *Service) exceptionsOf(ctx context.Context, reports []adminapi.ReplicationStatus) (*adminapi.Exceptions, error) {
	e := &adminapi.Exceptions{}
	for _, r := range reports {
		e.Changes += r.Failed
		if r.Failed == 0 || len(e.Keys) > maxExceptions {
			continue
		}
		detailed, err := s.cfg.Replications.Reports(ctx, r.Bucket)
		if err != nil {
			return nil, err
		}
		for _, d := range detailed {
			if d.ID == r.ID {
				addFailures(e, &d)
			}
		}
	}
	if e.Changes == 0 {
		return nil, nil
	}
	trimExceptions(e)
	return e, nil
}

func addFailures(e *adminapi.Exceptions, r *adminapi.ReplicationStatus) {
	e.HasMore = e.HasMore || r.Failed > replicate.MaxFailuresShown || len(r.Failures) == 0
	for _, f := range r.Failures {
		e.Keys = append(e.Keys, adminapi.ReplicationFinding{Key: r.Bucket + "/" + f.Key, Reason: fmt.Sprintf("%.200s", f.Reason)})
	}
	e.Keys = slices.CompactFunc(e.Keys, func(a, b adminapi.ReplicationFinding) bool { return a.Key == b.Key })
}

// trimExceptions drops the keys beyond the limits. e may be nil.
func trimExceptions(e *adminapi.Exceptions) {
	if e == nil {
		return
	}
	size := 0
	for i, k := range e.Keys {
		text, err := json.Marshal(k)
		size += len(text)
		if err != nil || i == maxExceptions || size > maxExceptionBytes {
			e.Keys, e.HasMore = e.Keys[:i], true
			return
		}
	}
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// limitTimes lowers the times up to which a status calls the copy complete to t. A zero t withdraws them.
func limitTimes(status *adminapi.SourceStatus, t time.Time) {
	status.CompleteUpTo = minTime(status.CompleteUpTo, t)
	if e := status.Except; e != nil {
		e.CopiedUpTo = minTime(e.CopiedUpTo, t)
	}
}
