package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
)

// This file has the records of a site in the registry (package events/registry). A standby has an inbound record, and a source an
// outbound one. The code calls them in and out. A promoted site that has a standby of its own has both.

// inbound is the record of a site that is or was a standby.
type inbound struct {
	// State is one of adminapi.StandbyStatus.
	State string `json:"state"`
	// Pairing is the random id of this relation with a source. Each bucket that follows the source, and the directory, name it as
	// their writer.
	Pairing string `json:"pairing"`
	// Source is the id of the other site, and User that of the user whose key it has. Keep is how long deleted and replaced versions
	// are kept.
	Source string        `json:"source"`
	User   string        `json:"user"`
	Keep   time.Duration `json:"keep"`
	// EarlierUsers has the users that User is to replace, the oldest first. Their keys work until the source has used a later one.
	EarlierUsers []string `json:"earlier_users,omitempty"`
	// FirstAccountFrom is the canonical id of the source's account that becomes the first account here. If it is empty, the source
	// cannot change this site's first account.
	FirstAccountFrom string `json:"first_as,omitempty"`
	// HadData is set if the site was in use before the pairing. SourceHasUpTo is the time up to which the source has its writes, or
	// zero.
	HadData       bool      `json:"had_data,omitempty"`
	SourceHasUpTo time.Time `json:"shared,omitzero"`
	// HasHandedOver is set if the site has handed over to its source, which therefore has all its identities and settings.
	HasHandedOver bool `json:"handed_over,omitempty"`
	// LegacyPairings has the times at which release 0.4 made the site a standby without knowing what its source had. Later pairings
	// inherit them. See readWindows.
	LegacyPairings []time.Time `json:"unshared,omitempty"`
	// RestorableSince is when the first whole catalog had arrived, or when the operator last discarded what was kept.
	RestorableSince time.Time `json:"since,omitzero"`

	// Attempt identifies the newest attempt at a promotion, and is the run of its buckets. FencedAt is when the last bucket had shut
	// out the source. RestoreTo is the time to which the promotion restores the site, or zero.
	Attempt     uint64    `json:"attempt,omitempty"`
	FencedAt    time.Time `json:"fenced,omitzero"`
	RestoreTo   time.Time `json:"at,omitzero"`
	DisableKeys bool      `json:"disable_keys,omitempty"`
	// Report is the source's last progress report before RestoreTo or FencedAt.
	Report progressReport `json:"claim,omitzero"`
	// Problems has what the last promotion could not restore, so that a repeated request reports it too.
	Problems []string `json:"problems,omitempty"`
}

// isReadOnly reports whether the site is still a standby. in may be nil.
func (in *inbound) isReadOnly() bool { return in != nil && in.State != adminapi.SitePromoted }

// hasCatalog reports whether the standby has applied a whole catalog of its current source.
func (in *inbound) hasCatalog() bool { return !in.RestorableSince.IsZero() }

// users returns the users whose keys the source may have, the oldest first.
func (in *inbound) users() []string { return append(slices.Clip(in.EarlierUsers), in.User) }

// promotedSource replaces Pairing as the source of the buckets, once a promotion has begun.
func (in *inbound) promotedSource() string { return in.Pairing + " promoted" }

// earliest returns the earliest time to which a promotion can return, or zero if there is none.
func (in *inbound) earliest() time.Time {
	t := now().Add(-in.Keep)
	// The source's last state is that of FencedAt. Nothing is left to restore once that state has expired or was discarded.
	isLastStateGone := !in.FencedAt.IsZero() && (t.After(in.FencedAt) || in.RestorableSince.After(in.FencedAt))
	switch {
	case !in.hasCatalog(), isLastStateGone:
		return time.Time{}
	case t.Before(in.RestorableSince):
		return in.RestorableSince
	}
	return t
}

// outbound is the record of a site that has a standby.
type outbound struct {
	// State is one of adminapi.SourceStatus.
	State   string `json:"state"`
	Pairing string `json:"pairing"`
	Standby string `json:"standby"`

	Endpoint  string `json:"endpoint"`
	CA        string `json:"ca,omitempty"`
	AccessKey string `json:"access_key"`
	Bandwidth int64  `json:"bandwidth,omitempty"`
	// WithholdsFirstAccount keeps the keys and users of the first account from the site whose standby this one was. An intruder there
	// could otherwise operate this site when it is the standby again.
	WithholdsFirstAccount bool `json:"withholds_first,omitempty"`

	// FrozenAt is when the last bucket had become read-only for a handover.
	FrozenAt time.Time `json:"frozen,omitzero"`
	// MayHaveSentFinal is set before the standby is told that no write is missing. Cancelling the handover then needs its answer.
	MayHaveSentFinal bool `json:"may_be_final,omitempty"`
	// SkipsFailed lets the handover end without the changes that have failed.
	SkipsFailed bool `json:"leaves_failed,omitempty"`
}

// progressReport is what a source has told its standby about the copy.
type progressReport struct {
	Pairing       string               `json:"pairing"`
	Received      time.Time            `json:"received"`
	CompleteUpTo  time.Time            `json:"complete_up_to,omitzero"`
	IsFinal       bool                 `json:"final,omitempty"`
	HasHandedOver bool                 `json:"handed_over,omitempty"`
	Except        *adminapi.Exceptions `json:"except,omitempty"`
	// Number counts the reports of the pairing. RecoveryID is that of the standby when the report arrived. See rollback.go.
	Number     uint64 `json:"number,omitempty"`
	RecoveryID string `json:"history,omitempty"`
	// Latest is the latest time that the standby's clock has shown at any report of the pairing. Versions that arrived then bear that
	// time, even if the clock has been set back since. So the report is true only for a promotion to Latest or later.
	Latest time.Time `json:"latest,omitzero"`
	// OnlyCopies counts the hidden versions at the source that may exist nowhere else.
	OnlyCopies int64 `json:"only_copies,omitempty"`
	// WasCompleteUpTo is the last time that the pairing has reported, if this report has none.
	WasCompleteUpTo time.Time `json:"was_complete_up_to,omitzero"`
	// IsHeld and Health describe the source. Only the last report of a standby has them.
	IsHeld bool                 `json:"held,omitempty"`
	Health *adminapi.SiteHealth `json:"health,omitempty"`
}

// copiedUpTo returns the time before which all changes have arrived, except those that have failed, or zero.
func (r *progressReport) copiedUpTo() time.Time { return r.Except.UpTo(r.CompleteUpTo) }

// siteSpace is the namespace of the single records.
const siteSpace = "standby"

// record names an entry whose public part is a T.
type record[T any] string

const (
	inboundRecord   record[inbound]               = "inbound"
	outboundRecord  record[outbound]              = "outbound"
	reportRecord    record[progressReport]        = "claim"
	lastRoundRecord record[adminapi.SourceStatus] = "sent"
	confirmedRecord record[confirmedPosition]     = "confirmed"
	keptCountRecord record[adminapi.KeptTally]    = "tally"
	// windowsRecord outlasts pairings, like the only copies that follow from it. See onlycopies.go.
	windowsRecord record[[]riskWindow] = "releases"
	// sentAdminKeysRecord has the access keys of all admin credentials that this site has sent to a standby.
	sentAdminKeysRecord record[[]string] = "exposed"
	// undoneRecord lists the changes of identities and settings that a pairing has undone at this site, until the operator discards
	// it.
	undoneRecord record[[]adminapi.SiteChange] = "overridden"
	// sweptRecord has the time up to which the last sweep has freed.
	sweptRecord record[time.Time] = "swept"
	// revisionRecord gets a new random value after each update of the catalog log.
	revisionRecord record[string] = "revision"
	// roomRecord is never read. Writing it shows that the disks are not full.
	roomRecord record[time.Time] = "room"
	// keyRecord has the secret of outbound.AccessKey.
	keyRecord = "key"
)

var errDamaged = errors.New("damaged")

// decode returns nil for nil. It needs no cluster secret, so a promotion works even if that has been lost.
func decode[T any](e *registry.Entry) (*T, error) {
	if e == nil {
		return nil, nil
	}
	v := new(T)
	if err := json.Unmarshal(e.Public, v); err != nil {
		return nil, fmt.Errorf("the record %s of this site is %w: %w", e.Name, errDamaged, err)
	}
	return v, nil
}

// read returns nil if there is no such record.
func (name record[T]) read(ctx context.Context, r *registry.Registry) (*T, error) {
	e, err := r.Get(ctx, siteSpace, string(name))
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decode[T](&e)
}

// readIntact is like read for a record that the next round replaces. It returns nil for a damaged one.
func (name record[T]) readIntact(ctx context.Context, r *registry.Registry) (*T, error) {
	v, err := name.read(ctx, r)
	if errors.Is(err, errDamaged) {
		return nil, nil
	}
	return v, err
}

// update replaces the record with the result of change, and returns that. Nil stands for an absent record.
func (name record[T]) update(ctx context.Context, r *registry.Registry, change func(*T) (*T, error)) (next *T, err error) {
	err = r.Update(ctx, siteSpace, string(name), func(e *registry.Entry) (*registry.Entry, error) {
		old, err := decode[T](e)
		if err != nil {
			return nil, err
		}
		if next, err = change(old); err != nil || next == nil {
			return nil, err
		}
		public, err := json.Marshal(next)
		return &registry.Entry{Public: public}, err
	})
	return next, err
}

// write replaces the record, even a damaged one. It deletes it if v is nil.
func (name record[T]) write(ctx context.Context, r *registry.Registry, v *T) error {
	if v == nil {
		return put(ctx, r, siteSpace, string(name), nil)
	}
	public, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return put(ctx, r, siteSpace, string(name), &registry.Entry{Public: public})
}

// put writes an entry, or deletes it if e is nil.
func put(ctx context.Context, r *registry.Registry, namespace, name string, e *registry.Entry) error {
	return r.Update(ctx, namespace, name, func(*registry.Entry) (*registry.Entry, error) { return e, nil })
}
