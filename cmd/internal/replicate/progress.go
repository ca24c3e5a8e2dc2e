package replicate

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
)

// This file has the progress of a replication, a record in the registry that all gateways share. It has the state of the comparison
// (compare.go), and what each gateway adds to the status.
//
// It also records whether a resync is due: the target may lack something that no change row names, and only a whole comparison can
// find that. Until then the copy does not count as complete, and lifecycle rules expire nothing.

// The reasons for a resync. They are stored and shown to the operator.
const (
	resyncFirstCopy = "the first copy is under way"
	resyncRevision  = "everything is compared again"
	resyncDropped   = "more changes have waited than could be recorded, so everything is compared again"
	resyncLost      = "the target has lost or changed objects"
)

// progress is what all gateways know about a replication. Losing it costs only a resync.
type progress struct {
	// Created, Subscriber and Revision are those of the replication that the other fields describe. See resetIfOutdated.
	Created    time.Time `json:"created"`
	Subscriber uint64    `json:"subscriber"`
	Revision   uint64    `json:"revision"`

	// Requests counts the requests for a comparison. A comparison serves all requests that precede its start. WantsDeep makes the next
	// one deep: it also inspects the keys that listings cannot prove equal.
	Requests  uint64 `json:"requests"`
	WantsDeep bool   `json:"wants_deep,omitempty"`
	// ResyncReason is why a resync is due, or empty. A comparison that serves the request with the number ResyncRequest clears it when
	// it ends.
	ResyncReason  string `json:"gap,omitempty"`
	ResyncRequest uint64 `json:"gap_request,omitempty"`
	// QueuedAt is when a comparison has last queued a key. The change row of such a key is younger than the difference, so its time
	// does not show up to when the copy is complete.
	QueuedAt time.Time `json:"marked_at,omitzero"`
	// Running is the comparison under way, and Last the last one that has ended. Both may be nil.
	Running *comparison `json:"pass,omitempty"`
	Last    *comparison `json:"last,omitempty"`

	// CheckedAt is when a foreign target has last answered a check.
	CheckedAt time.Time `json:"checked_at,omitzero"`
	// CopiesBackUntil is a time after the last write of a copy-back. Until then, the target may already have an object that is new
	// here.
	CopiesBackUntil time.Time `json:"copies_back_until,omitzero"`

	Copied adminapi.Tally `json:"copied"`
	Error  *workError     `json:"trouble,omitempty"`
	// TargetHealth and TargetRecoveryID are from the last remote.TargetHealth of a Catena.
	TargetHealth     *adminapi.SiteHealth `json:"target_health,omitempty"`
	TargetRecoveryID string               `json:"target_history,omitempty"`
	// Unrepaired describes the damaged objects here that no target could repair. RepairedLoss is when data was last given up here, in
	// Unix milliseconds, once the bucket has been searched for the objects of that loss.
	Unrepaired   adminapi.RepairFailure `json:"unrepaired,omitzero"`
	RepairedLoss int64                  `json:"repaired_loss,omitempty"`
	// Senders has the time at which each gateway has last used the limited bandwidth.
	Senders map[string]time.Time `json:"senders,omitempty"`
}

// comparison is the state of one comparison of both sides.
type comparison struct {
	adminapi.Comparison
	// Request is progress.Requests at its start.
	Request uint64 `json:"request"`
	// After is the last key that it has handled.
	After  string `json:"after,omitempty"`
	IsDeep bool   `json:"deep,omitempty"`
	// IsUrgent is set if it was requested, and so does not pause like a routine one.
	IsUrgent bool `json:"urgent,omitempty"`
	// WasEmpty is set if the target had no key at its start.
	WasEmpty bool `json:"was_empty,omitempty"`
	// Sample is the key of the oldest object. Each check of the target asks for it, which cheaply detects a target that was wiped.
	Sample     string    `json:"sample,omitempty"`
	SampleDate time.Time `json:"sample_date,omitzero"`
}

// workError is an error that a gateway keeps getting.
type workError struct {
	Gateway string `json:"gateway"`
	Text    string `json:"text"`
	// State is the replication's state that follows from it.
	State    string    `json:"state"`
	IsDenied bool      `json:"denied,omitempty"`
	Since    time.Time `json:"since"`
	// Seen is refreshed while the error lasts, so that the error of a gateway that has died expires.
	Seen time.Time `json:"seen"`
}

// isOutdated reports whether the progress describes an earlier replication with the same id, an earlier subscriber, or earlier rules.
func (p *progress) isOutdated(r *rule.Replication, subscriber uint64) bool {
	return !p.Created.Equal(r.Created) || p.Subscriber != subscriber || p.Revision < r.Revision
}

// resetIfOutdated makes the progress describe the given replication and subscriber. A new subscriber or new rules start a resync.
func (p *progress) resetIfOutdated(r *rule.Replication, subscriber uint64) {
	if !p.Created.Equal(r.Created) {
		*p = progress{Created: r.Created}
	}
	switch {
	case p.Subscriber != subscriber:
		p.Last = nil
		p.restartResync(resyncFirstCopy, deep)
	case p.Revision < r.Revision:
		p.restartResync(resyncRevision, deep)
	}
	p.Subscriber, p.Revision = subscriber, max(p.Revision, r.Revision)
}

// A deep resync inspects each key that a listing cannot prove equal. A shallow one relies on what earlier comparisons have inspected.
const deep, shallow = true, false

// restartResync requests a resync, and abandons the comparison that is under way.
func (p *progress) restartResync(reason string, isDeep bool) {
	isDeep = isDeep || p.Running != nil && p.Running.IsDeep
	p.Running = nil
	p.requestResync(reason, isDeep)
}

// requestResync records that the target may lack something. That can be at any key, so only a comparison that begins later will do.
func (p *progress) requestResync(reason string, isDeep bool) {
	p.Requests++
	p.ResyncReason, p.ResyncRequest, p.WantsDeep = reason, p.Requests, p.WantsDeep || isDeep
}

// isRequested reports whether a request has come after the start of the last comparison.
func (p *progress) isRequested() bool { return p.Last == nil || p.Requests > p.Last.Request }

// finish ends the running comparison, and the resync if it has served that.
func (p *progress) finish(now time.Time) {
	p.Last, p.Running = p.Running, nil
	p.Last.Finished, p.Last.After = now, ""
	if p.Last.Request >= p.ResyncRequest {
		p.ResyncReason = ""
	}
}

func decodeProgress(e *registry.Entry) (p progress) {
	if e == nil || e.Err != nil || json.Unmarshal(e.Public, &p) != nil {
		return progress{} // the next comparison replaces it
	}
	return p
}

func (s *Service) readProgress(ctx context.Context, id string) (progress, error) {
	e, err := s.cfg.Registry.Get(ctx, progressSpace, id)
	if errors.Is(err, registry.ErrNotFound) {
		return progress{}, nil
	}
	return decodeProgress(&e), err
}

func (s *Service) readAllProgress(ctx context.Context) (map[string]progress, error) {
	entries, err := s.cfg.Registry.List(ctx, progressSpace)
	all := map[string]progress{}
	for _, e := range entries {
		all[e.Name] = decodeProgress(&e)
	}
	return all, err
}

// changeProgress changes the progress by compare-and-set, and returns the result. change may run several times.
func (s *Service) changeProgress(ctx context.Context, id string, change func(*progress) error) (p progress, err error) {
	err = s.cfg.Registry.Update(ctx, progressSpace, id, func(old *registry.Entry) (*registry.Entry, error) {
		p = decodeProgress(old)
		if err := change(&p); err != nil {
			return nil, err
		}
		if p.Created.IsZero() { // the replication is gone, or has not started
			return nil, nil
		}
		public, err := json.Marshal(p)
		return &registry.Entry{Public: public}, err
	})
	return p, err
}
