package standby

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
)

// This file computes the status of a site as a source and as a standby, from its own records and health.

// Status describes this site. It does not contact the other site.
func (s *Service) Status(ctx context.Context) (adminapi.Site, error) {
	site, err := s.pairStatus(ctx)
	if err != nil {
		return site, err
	}
	if site.Waiting, err = s.WaitingTargets(ctx); err != nil {
		return site, err
	}
	site.Replicas, err = s.Replicas(ctx, "")
	return site, err
}

// Replicas returns the single replicas at this site, or only that with the given name.
func (s *Service) Replicas(ctx context.Context, bucket string) (all []adminapi.SingleReplica, err error) {
	if !s.cfg.Allowed() {
		return nil, nil
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		m := records[name].Migration
		o, isSingle := parseReplicaOwner(m.Source, singleSource)
		if !isSingle || !m.IsReplica() || bucket != "" && bucket != name {
			continue
		}
		source, _, _ := strings.Cut(o.source, "/")
		all = append(all, adminapi.SingleReplica{Bucket: name, Source: source, Since: millis(m.Began)})
	}
	return all, nil
}

// pairStatus is like Status without the single replicas and the targets that wait, so it reads only a few records.
func (s *Service) pairStatus(ctx context.Context) (site adminapi.Site, err error) {
	site.Identity = adminapi.SiteIdentity{ID: s.cfg.Site, FirstAccount: s.cfg.FirstAccount, AdminKey: s.cfg.Admin().ID}
	site.CanPair = s.cfg.Allowed()
	if !site.CanPair {
		return site, nil
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return site, err
	}
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return site, err
	}
	for _, k := range snapshot.ByID(iam.AccountID(s.cfg.FirstAccount)).Keys {
		site.Identity.RootKeys = append(site.Identity.RootKeys, k.ID)
	}
	if in != nil && in.State == adminapi.SitePromoted {
		site.Identity.PromotedFrom, site.Identity.FirstAs, site.Identity.Shared = in.Source, in.FirstAccountFrom, in.Report.CompleteUpTo
	}
	if site.Standby, err = s.standbyStatus(ctx, time.Time{}); err != nil {
		return site, err
	}
	if site.Source, err = s.sourceStatus(ctx); err != nil {
		return site, err
	}
	if site.Source != nil {
		site.Identity.Standby = site.Source.Standby
	}
	err = s.describeSwitch(ctx, &site)
	return site, err
}

// standbyStatus returns nil if the site has never been a standby. Unless at is zero, it describes the copy of that time.
func (s *Service) standbyStatus(ctx context.Context, at time.Time) (*adminapi.StandbyStatus, error) {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || in == nil {
		return nil, err
	}
	last := in.Report
	if in.State == adminapi.SiteStandby || !at.IsZero() {
		if last, err = s.reports.at(ctx, in, at); err != nil {
			return nil, err
		}
	}
	st := &adminapi.StandbyStatus{
		State: in.State, Source: in.Source, KeepSeconds: int64(in.Keep / time.Second), Earliest: in.earliest(),
		CompleteUpTo: last.CompleteUpTo, WasCompleteUpTo: last.WasCompleteUpTo, IsFinal: last.IsFinal, LastContact: last.Received,
		HasHandedOver: last.HasHandedOver, Except: last.Except, SourceHealth: last.Health, IsSourceHeld: last.IsHeld,
		Promoted: in.FencedAt, At: in.RestoreTo, KeysDisabled: in.DisableKeys, SourceOnlyCopies: last.OnlyCopies,
	}
	if st.Overridden, err = s.readUndoneChanges(ctx); err != nil {
		return nil, err
	}
	s.assessStandby(ctx, st)
	kept, err := keptCountRecord.read(ctx, s.records)
	if kept != nil {
		st.Kept = *kept
	}
	return st, err
}

// sourceStatus returns nil if the site has no standby.
func (s *Service) sourceStatus(ctx context.Context) (*adminapi.SourceStatus, error) {
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil || out == nil {
		return nil, err
	}
	st, err := s.lastRound.read(ctx)
	if err != nil {
		return nil, err
	}
	if st == nil || st.Standby != out.Standby {
		st = &adminapi.SourceStatus{}
	}
	st.State, st.Standby, st.Endpoint, st.LeavesFailed = out.State, out.Standby, out.Endpoint, out.SkipsFailed
	st.Pairing = out.Pairing
	assessSource(st)
	if out.WithholdsFirstAccount {
		st.UncopiedUsers, err = s.ownUsers(ctx)
	}
	return st, err
}

// ownUsers returns the names of some users of this site's first account, to warn that the standby does not get them.
func (s *Service) ownUsers(ctx context.Context) (names []string, _ error) {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return nil, err
	}
	for _, user := range snapshot.List(iam.KindUser, iam.AccountID(s.cfg.FirstAccount), "") {
		if len(names) == maxProblems {
			break
		}
		if !isPairingUser(user) {
			names = append(names, user.Name)
		}
	}
	return names, nil
}
