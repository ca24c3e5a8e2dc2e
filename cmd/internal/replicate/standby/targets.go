package standby

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/waiting"
	"catena/s3api/s3xml"
)

// This file keeps waiting targets. A source sends its replications and its targets of events to its standby, so that they survive a
// change of sites. But they name addresses, and an intruder at the source could choose those. So the standby only stores them, in a
// namespace that no sending code reads. After a promotion, the operator enables each one.
//
// A site that becomes a standby makes its own targets wait too.

// waitingSpace has a sealed waitingEntry for each target, under the digest of its name.
const waitingSpace = "standby-targets"

// maxTargetBytes bounds all targets that a source can make its standby store, because each status reads them.
const maxTargetBytes = 4 << 20

type waitingEntry struct {
	waiting.Target
	// IsOwn is set if this site had the target before it became a standby. IsFromSource is set once the source's version has replaced that.
	IsOwn        bool `json:"own,omitempty"`
	IsFromSource bool `json:"from_source,omitempty"`
}

// readWaiting returns the entries by name. It skips those that cannot be opened, as after the loss of the cluster secret.
func (s *Service) readWaiting(ctx context.Context) (map[string]waitingEntry, error) {
	entries, err := s.records.List(ctx, waitingSpace)
	all := map[string]waitingEntry{}
	for _, e := range entries {
		var w waitingEntry
		if e.Err == nil && json.Unmarshal(e.Secret, &w) == nil && w.Name() != "" {
			all[w.Name()] = w
		}
	}
	return all, err
}

// putWaiting deletes the entry if w is nil.
func putWaiting(ctx context.Context, r *registry.Registry, name string, w *waitingEntry) error {
	if w == nil {
		return put(ctx, r, waitingSpace, digestOf([]byte(name)), nil)
	}
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return put(ctx, r, waitingSpace, digestOf([]byte(name)), &registry.Entry{Secret: text})
}

// eventTargets returns the usable targets of events with their secrets, by id.
func (s *Service) eventTargets(ctx context.Context) (map[target.ID]waiting.Existing, error) {
	all := map[target.ID]waiting.Existing{}
	if s.cfg.Events == nil {
		return all, nil
	}
	infos, err := s.cfg.Events.Targets(ctx)
	for _, info := range slices.DeleteFunc(infos, func(info notify.Info) bool { return info.Problem != "" }) {
		t, err := s.cfg.Events.Lookup(ctx, info.ID())
		if err != nil {
			return nil, err
		}
		t.Created = time.Time{} // each site dates its own targets
		all[t.ID()] = waiting.Existing{Events: &t, IsFixed: info.FromEnvironment}
	}
	return all, err
}

// activeTargets returns the targets that are in use at this site, by name. records has its buckets.
func (s *Service) activeTargets(ctx context.Context, records map[string]tablet.Record) (map[string]waiting.Target, error) {
	replications, err := s.cfg.Replications.Export(ctx)
	if err != nil {
		return nil, err
	}
	all := map[string]waiting.Target{}
	for _, t := range replications {
		if name := t.Replication.Bucket; t.Buckets[name].Created == records[name].Created {
			all[t.Name()] = t
		}
	}
	events, err := s.eventTargets(ctx)
	for id, here := range events {
		all[string(id)] = waiting.Target{Events: here.Events, Buckets: map[string]waiting.Bucket{}}
	}
	for name, rec := range records {
		for _, sub := range rec.Subscribers {
			b := waiting.Bucket{Created: rec.Created}
			for _, r := range rules.Document([]tablet.Subscriber{sub}).Rules {
				b.Rules = append(b.Rules, waiting.Rule(r))
			}
			if t := all[sub.Name]; t.Events != nil && len(b.Rules) > 0 && !isDeletedBucket(name) {
				t.Buckets[name] = b
			}
		}
	}
	return all, err
}

// withWaitingRules returns an active target with the rules of further buckets, which still wait for it.
func withWaitingRules(active waiting.Target, w waitingEntry) waiting.Target {
	if active.Events != nil && len(w.Buckets) > 0 {
		buckets := maps.Clone(w.Buckets)
		maps.Copy(buckets, active.Buckets)
		active.Buckets = buckets
	}
	return active
}

// addTargets adds the targets of this site to a catalog. Those that only wait here go too, so that another switch loses none.
func (s *Service) addTargets(ctx context.Context, c catalog, records map[string]tablet.Record, found *problems) error {
	all, err := s.activeTargets(ctx, records)
	if err != nil {
		return err
	}
	entries, err := s.readWaiting(ctx)
	if err != nil {
		return err
	}
	for name, w := range entries {
		if active, ok := all[name]; ok {
			w.Target = withWaitingRules(active, w)
		}
		all[name] = w.Target
	}
	for name, t := range all {
		item := targetItem + digestOf([]byte(name))
		if err := c.add(item, t); err != nil {
			return err
		}
		if len(c[item]) > maxItem {
			found.add("the standby lacks the target %s, whose rules are too large: remove some", name)
			delete(c, item)
		}
	}
	return nil
}

// applyTargets makes the targets that wait equal to the source's. The site's own stay, unless the source has had them too.
func (a *applier) applyTargets(ctx context.Context, want []waiting.Target) error {
	old, err := a.readWaiting(ctx)
	if err != nil {
		return err
	}
	changes, size := map[string]*waitingEntry{}, 0
	for name, w := range old {
		if w.IsFromSource {
			changes[name] = nil
		}
	}
	for _, t := range want {
		if t.Events != nil {
			for i, account := range t.Events.Accounts {
				t.Events.Accounts[i] = a.mapping().ID(account)
			}
			slices.Sort(t.Events.Accounts)
		}
		name := t.Name()
		next := &waitingEntry{Target: t, IsOwn: old[name].IsOwn, IsFromSource: true}
		text, _ := json.Marshal(next) // both were decoded from JSON
		stored, _ := json.Marshal(old[name])
		size += len(text)
		switch {
		case size > maxTargetBytes:
			a.problems.add("the target %s: all targets together may have %d bytes", name, maxTargetBytes)
		case slices.Equal(text, stored):
			delete(changes, name)
		default:
			changes[name] = next
		}
	}
	for name, w := range changes {
		if err := a.recordIfPermanent("the target "+name, a.putTarget(ctx, name, w)); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) putTarget(ctx context.Context, name string, w *waitingEntry) error {
	if err := a.checkMayChange(ctx); err != nil {
		return err
	}
	return putWaiting(ctx, a.records, name, w) // it may use the reserve, but checkMayChange has refused a source at a full site
}

// suspendTargets turns the active targets of a site that becomes a standby into waiting ones. It saves before it removes, so it can
// be repeated. A target of events stays defined without its rules, and so still gets the events that were recorded before.
func (s *Service) suspendTargets(ctx context.Context) error {
	if s.requireSwitchLevel() != nil { // release 0.4 could not enable them again
		return nil
	}
	if err := s.stopRecording(ctx); err != nil {
		return err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	active, err := s.activeTargets(ctx, records)
	if err != nil {
		return err
	}
	entries, err := s.readWaiting(ctx)
	if err != nil {
		return err
	}
	withEventRules := map[string]bool{}
	for name, t := range active {
		if len(t.Buckets) == 0 {
			continue
		}
		if err := putWaiting(ctx, s.records, name, &waitingEntry{Target: withWaitingRules(t, entries[name]), IsOwn: true}); err != nil {
			return err
		}
		for bucket := range t.Buckets {
			withEventRules[bucket] = withEventRules[bucket] || t.Events != nil
		}
	}
	all, err := s.cfg.Replications.List(ctx, "")
	for _, r := range slices.DeleteFunc(all, func(r rule.Replication) bool { return r.IsToStandby() }) {
		err = errors.Join(err, s.removeReplication(ctx, &r))
	}
	for bucket, hasRules := range withEventRules {
		if hasRules {
			err = errors.Join(err, s.cfg.Events.EditRules(ctx, bucket, func(n *s3xml.Notification) error { n.Rules = nil; return nil }))
		}
	}
	return err
}

// setRecording starts or stops recording change rows for a waiting target, if it is a replication.
func (s *Service) setRecording(ctx context.Context, w Waiting, isOn bool) error {
	if w.Replication == nil {
		return nil
	}
	return s.cfg.Replications.RecordWaiting(ctx, *w.Replication, isOn)
}

// startRecording makes the buckets record their changes for the waiting replications. A promotion calls it before clients can
// write, or lifecycle rules could expire what such a target has never got.
func (a *applier) startRecording(ctx context.Context) error {
	all, err := a.waitingTargets(ctx)
	for _, w := range all {
		err = errors.Join(err, a.recordIfPermanent("objects can expire before they reach "+w.Shown.Name, a.setRecording(ctx, w, true)))
	}
	return err
}

// stopRecording undoes startRecording. It precedes a restore to an earlier time, and the step that makes the site a standby. Both
// hide versions that no client has deleted, and a target would get those as deletions.
func (s *Service) stopRecording(ctx context.Context) error {
	all, err := s.waitingTargets(ctx)
	for _, w := range all {
		err = errors.Join(err, s.setRecording(ctx, w, false))
	}
	return err
}

// Waiting is a target that waits, with its secrets.
type Waiting struct {
	waiting.Target
	Shown adminapi.WaitingTarget
	// KeepsOwn is set if this site has a target of events with that name already, so that only the rules are added.
	KeepsOwn bool
	// IsHandedOver is set if this site has got all writes of the last source.
	IsHandedOver bool
}

// Options returns those with which a replication that has waited is added.
func (w Waiting) Options() replicate.PutOptions {
	return replicate.PutOptions{HoldCause: w.HoldCause, IsHandedOver: w.IsHandedOver}
}

// waitingTargets returns what waits, sorted by name. It leaves out the buckets that are gone, and the replications that the operator has added since.
func (s *Service) waitingTargets(ctx context.Context) (all []Waiting, _ error) {
	entries, err := s.readWaiting(ctx)
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	active, err := s.activeTargets(ctx, records)
	if err != nil {
		return nil, err
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return nil, err
	}
	isRestoredToEarlierTime := in != nil && !in.RestoreTo.IsZero()
	isHandedOver := in != nil && in.Report.IsFinal
	events, err := s.eventTargets(ctx)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		w, here := entries[name], events[target.ID(name)]
		here.HadReplication = w.IsOwn
		if isRestoredToEarlierTime && w.Replication != nil && w.HoldCause == "" { // its target may have what was written after that time
			w.HoldCause = rule.HoldRestored
		}
		maps.DeleteFunc(w.Buckets, func(bucket string, b waiting.Bucket) bool {
			return b.Created == 0 || b.Created != records[bucket].Created
		})
		if w.Events != nil || len(w.Buckets) > 0 && active[name].Replication == nil {
			keepsOwn := w.Events != nil && w.KeepsOwn(here)
			all = append(all, Waiting{Target: w.Target, Shown: w.Describe(here), KeepsOwn: keepsOwn, IsHandedOver: isHandedOver})
		}
	}
	return all, err
}

// WaitingTargets describes the targets that wait, without their secrets.
func (s *Service) WaitingTargets(ctx context.Context) (shown []adminapi.WaitingTarget, _ error) {
	if !s.cfg.Allowed() {
		return nil, nil
	}
	all, err := s.waitingTargets(ctx)
	for _, w := range all {
		shown = append(shown, w.Shown)
	}
	return shown, err
}

// ResolveWaiting enables or discards a target, and then forgets it. enable adds it as an operator's request would, and can be repeated.
func (s *Service) ResolveWaiting(ctx context.Context, q adminapi.WaitingTargetRequest, enable func(Waiting) error) error {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return err
	}
	if snapshot.Site().IsReadOnly {
		return refuse("this site is read-only, so its targets wait until it has been promoted")
	}
	all, err := s.waitingTargets(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(w Waiting) bool { return w.Shown.Name == q.Name })
	switch {
	case i < 0:
		err = refuse("no target %.200q waits", q.Name)
	case q.Discard:
		err = s.setRecording(ctx, all[i], false)
	case all[i].Shown.Problem != "":
		err = refuse("%s", all[i].Shown.Problem)
	case all[i].Shown.Caution != "" && !q.IsConfirmed:
		err = refuse("%s. If you want that, enable it by its name", all[i].Shown.Caution)
	default:
		err = enable(all[i])
	}
	if err != nil {
		return err
	}
	return putWaiting(ctx, s.records, q.Name, nil)
}
