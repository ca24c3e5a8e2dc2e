package replicate

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
)

// This file remembers the errors that a copier keeps getting, so that the status can show why a copy does not advance. Each gateway
// has its own. The shared progress has one of them, so that any gateway can answer for the cluster.

// errorKind is the work that has failed. The status shows the first kind that has an error.
type errorKind int

const (
	targetError errorKind = iota
	writerRecordError
	keyError
	comparisonError
	errorKinds
)

// errorLife is how long an error counts after it was last seen. It exceeds the longest backoff of a key.
const errorLife = 2 * time.Minute

// recordOutcome records the error of some work, or clears it if err is nil. Only the success of the same key clears a keyError.
func (c *copier) recordOutcome(kind errorKind, key string, err error) {
	all, log := &c.errors, c.service.cfg.Logger
	all.Lock()
	defer all.Unlock()
	old := all.byKind[kind]
	if err == nil {
		if old != nil && kind == targetError {
			log.Info("the target of a replication is back", "bucket", c.Bucket, "target", c.Target.URL())
		}
		if kind != keyError || all.key == key {
			all.byKind[kind] = nil
		}
		return
	}
	now := time.Now().UTC()
	t := &workError{Gateway: c.service.gatewayID, Text: redact(err, c.secret()), State: adminapi.ReplicationFailing, Since: now, Seen: now}
	switch {
	case errors.Is(err, remote.ErrFenced):
		t.State = adminapi.ReplicationRefused
	case kind == targetError, kind == writerRecordError:
		t.State, t.IsDenied = adminapi.ReplicationOffline, isDenied(err)
	}
	if old.isCurrent() {
		t.Since = old.Since
	} else if now.Sub(all.logged) > time.Minute {
		all.logged = now
		log.Warn("replication is failing", "bucket", c.Bucket, "target", c.Target.URL(), "err", t.Text)
	}
	all.byKind[kind] = t
	if kind == keyError {
		all.key = key
	}
}

// isDenied reports whether the target has refused the access keys.
func isDenied(err error) bool {
	if imports.IsAny(err, imports.ErrRetry, imports.ErrFull) { // a wrong clock and a quota also have the status 403
		return false
	}
	status := s3client.AsError(err).Status
	return status == http.StatusForbidden || status == http.StatusUnauthorized || errors.Is(err, imports.ErrNotReplicator) ||
		slices.Contains([]string{"InvalidAccessKeyId", "SignatureDoesNotMatch", "AccessDenied"}, imports.CodeOf(err))
}

// currentError returns the most important error of this gateway, or nil.
func (c *copier) currentError() *workError {
	c.errors.Lock()
	defer c.errors.Unlock()
	for _, t := range c.errors.byKind {
		if t.isCurrent() {
			return t
		}
	}
	return nil
}

func (e *workError) isCurrent() bool { return e != nil && time.Since(e.Seen) < errorLife }

// mergeErrors returns the error to store or show, given the one in the progress and that of this gateway. Both may be nil. The
// stored one stays while another gateway refreshes it, so that the status does not alternate between them.
func (s *Service) mergeErrors(stored, own *workError) *workError {
	isFromLiveGateway := stored != nil && stored.Gateway != s.gatewayID && time.Since(stored.Seen) < 3*s.cfg.CheckEvery
	if isFromLiveGateway && !own.outranks(stored) {
		return stored
	}
	if own == nil {
		return nil
	}
	renewed := *own
	renewed.Seen = time.Now().UTC()
	return &renewed
}

// outranks reports whether e stops the whole target, and other only some keys. e may be nil.
func (e *workError) outranks(other *workError) bool {
	return e != nil && e.State != adminapi.ReplicationFailing && other.State == adminapi.ReplicationFailing
}
