package notify

import (
	"errors"
	"fmt"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/target"
)

// The errors about the name of a target.
var (
	ErrNotFound        = errors.New("no such target")
	ErrExists          = errors.New("a target with this name exists")
	ErrAmbiguous       = errors.New("several targets have this name, so use NAME:KIND")
	ErrFromEnvironment = errors.New("the target comes from the environment of the server, so change it there")
	ErrMissing         = errors.New("rules name the target, but this gateway has no definition of it")
)

// The errors of Skip.
var (
	ErrSkipInQueue     = errors.New("the events of a queue cannot be skipped: let a consumer delete them")
	ErrTooManySetAside = errors.New("the events that are set aside have reached their bound: retry or discard them first")
)

// UnreachableError means that the test of a target has failed. It has no secrets.
type UnreachableError struct {
	Target target.ID
	Reason string
}

func (e *UnreachableError) Error() string {
	return fmt.Sprintf("the test of target %s has failed: %s", e.Target, e.Reason)
}

// Use is what the removal of a target would lose: rules, events that wait, and events that are set aside.
type Use struct {
	// Buckets has the buckets with rules for the target.
	Buckets           []string
	Backlog, SetAside uint64
}

func (u Use) isEmpty() bool { return len(u.Buckets) == 0 && u.Backlog == 0 && u.SetAside == 0 }

// InUseError means that a change needs consent, because it would remove rules or discard events.
type InUseError struct{ Use }

func (e *InUseError) Error() string {
	var losses []string
	if len(e.Buckets) > 0 {
		losses = append(losses, fmt.Sprintf("remove the target's rules from %s (%s)", phrase.CountOf(len(e.Buckets), "bucket"), phrase.ShortList(e.Buckets)))
	}
	if n := e.Backlog + e.SetAside; n > 0 {
		losses = append(losses, "discard "+phrase.CountOf(int(n), "undelivered event"))
	}
	return "this would " + strings.Join(losses, ", and ")
}
