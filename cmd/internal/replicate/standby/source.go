package standby

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/traffic"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/iam"
)

// This file has the operator's commands at a source: pair it with a standby, begin or cancel a handover, and unpair. They only
// change the outbound record. The rounds in send.go then do the work.

// handoverSource is stored as the writer of the buckets that are read-only because of a handover, or because the standby has been
// promoted. No site writes under that name.
const handoverSource = "handover"

// connect returns a client for a standby, and a function that closes its connections.
func connect(out *outbound, secret string) (*replica.Client, func(), error) {
	pool, err := remote.NewPool(out.CA, nil)
	if err != nil {
		return nil, nil, err
	}
	var transport http.RoundTripper = traffic.Transport{Pool: pool, Limiter: &traffic.Limiter{}}
	return replica.NewClient(out.Endpoint, out.AccessKey, secret, transport), pool.CloseIdleConnections, nil
}

// readKey returns the secret of outbound.AccessKey.
func (s *Service) readKey(ctx context.Context) (string, error) {
	e, err := s.records.Get(ctx, siteSpace, keyRecord)
	if err = errors.Join(err, e.Err); err != nil {
		return "", fmt.Errorf("read the key for the standby; `catena replicate pair` replaces it: %w", err)
	}
	return string(e.Secret), nil
}

// Pair makes this site send everything to a standby that has accepted it. Repeating it changes the address, the key or the bandwidth.
func (s *Service) Pair(ctx context.Context, q adminapi.Pairing) error {
	if err := s.requireUpgrade(); err != nil {
		return err
	}
	endpoint, bucket, err := rule.ParseURL(q.Endpoint)
	switch {
	case err != nil || bucket != "":
		return refuse("the standby's address is not a URL such as https://host:9000")
	case q.Bandwidth != 0 && q.Bandwidth < rule.MinBandwidth:
		return refuse("the bandwidth must be at least %d bytes a second", rule.MinBandwidth)
	case q.Keys.Pairing == "":
		return refuse("the id of the pairing is missing")
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return err
	}
	if in.isReadOnly() {
		return refuse("this site is a standby itself: promote it first")
	}
	next := outbound{
		State: adminapi.SiteSending, Pairing: q.Keys.Pairing, Standby: q.Keys.Standby, Endpoint: endpoint, CA: q.CA, AccessKey: q.Keys.AccessKey,
		Bandwidth: q.Bandwidth, WithholdsFirstAccount: in != nil && in.Source == q.Keys.Standby && in.FirstAccountFrom == "",
	}
	if err := probe(ctx, &next, q.Keys.SecretKey); err != nil {
		return err
	}
	_, err = outboundRecord.update(ctx, s.records, func(old *outbound) (*outbound, error) {
		if old != nil && old.State != adminapi.SiteSending && old.Pairing != next.Pairing {
			return nil, refuse("this site is read-only (%s): make it the standby of the other one, or run `catena replicate unpair --force`", old.State)
		}
		if old != nil && old.Standby != next.Standby && old.Endpoint != next.Endpoint {
			return nil, refuse("this site has a standby at %s: run `catena replicate unpair` first", old.Endpoint)
		}
		if old != nil && old.Pairing == next.Pairing {
			next.State, next.FrozenAt, next.MayHaveSentFinal, next.SkipsFailed = old.State, old.FrozenAt, old.MayHaveSentFinal, old.SkipsFailed
		}
		return &next, put(ctx, s.records, siteSpace, keyRecord, &registry.Entry{Secret: []byte(q.Keys.SecretKey)})
	})
	s.wakeSender()
	return err
}

// probe returns an error unless the key works, and the address is that of the standby.
func probe(ctx context.Context, out *outbound, secret string) error {
	client, closeAll, err := connect(out, secret)
	if err != nil {
		return refuse("%v", err)
	}
	defer closeAll()
	peer, err := client.Probe(ctx)
	if err != nil {
		return refuse("the source cannot use the standby at %s: %v", out.Endpoint, err)
	}
	if peer.Site != out.Standby || !peer.IsStandby {
		return refuse("%s is not the S3 address of the standby", out.Endpoint)
	}
	return nil
}

// ChangeSource begins or cancels a handover, or ends the pairing. The status shows when the first two have ended.
func (s *Service) ChangeSource(ctx context.Context, q adminapi.ChangeSource) error {
	if err := s.requireUpgrade(); err != nil {
		return err
	}
	defer s.wakeSender()
	if q.Action == adminapi.Unpair {
		return s.unpair(ctx, q.Force)
	}
	if q.Action == adminapi.HandOver {
		if err := s.checkHandover(ctx, q.LeaveFailed); err != nil {
			return err
		}
	}
	_, err := outboundRecord.update(ctx, s.records, func(out *outbound) (*outbound, error) {
		switch {
		case out == nil:
			return nil, errNoStandby
		case out.State == adminapi.SiteRetired:
			return nil, refuse("the standby has been promoted. To go back, pair the sites in the other direction. " +
				"If it is lost for good, `catena replicate unpair --force` makes this site writable")
		case q.Action == adminapi.HandOver && out.State == adminapi.SiteResuming:
			return nil, refuse("the last handover is still being cancelled")
		case q.Action == adminapi.HandOver && out.State == adminapi.SiteSending:
			out.State, out.SkipsFailed = adminapi.SiteHandingOver, q.LeaveFailed
		case q.Action == adminapi.HandOver && q.LeaveFailed:
			out.SkipsFailed = true
		case q.Action == adminapi.CancelHandover && out.State != adminapi.SiteSending:
			out.State, out.SkipsFailed = adminapi.SiteResuming, false
		case q.Action != adminapi.HandOver && q.Action != adminapi.CancelHandover:
			return nil, refuse("unknown action %q", q.Action)
		}
		return out, nil
	})
	return err
}

var errNoStandby = refuse("this site has no standby")

func (s *Service) unpair(ctx context.Context, force bool) error {
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil && !force {
		return err
	}
	snapshot, err := s.cfg.Directory.Latest(ctx)
	switch {
	case err != nil:
		return err
	case snapshot.Site().IsStandby:
		return refuse("this site is a standby: `catena replicate promote` ends that")
	case out == nil && !force:
		return errNoStandby
	case !force && out.State != adminapi.SiteSending:
		return refuse("this site is read-only (%s), and the other one may be in use. With --force both accept writes, which are never merged", out.State)
	}
	if err := s.forgetStandby(ctx); err != nil {
		return err
	}
	return s.thaw(ctx)
}

// forgetStandby ends the copying to a standby, if there is one.
func (s *Service) forgetStandby(ctx context.Context) error {
	if err := outboundRecord.write(ctx, s.records, nil); err != nil {
		return err
	}
	if err := put(ctx, s.records, siteSpace, keyRecord, nil); err != nil {
		return err
	}
	return s.removeReplications(ctx, func(*rule.Replication) bool { return true })
}

// removeReplications removes those replications to a standby that isStale selects.
func (s *Service) removeReplications(ctx context.Context, isStale func(*rule.Replication) bool) error {
	all, err := s.cfg.Replications.List(ctx, "")
	errs := []error{err}
	for i := range all {
		if r := &all[i]; r.IsToStandby() && isStale(r) {
			errs = append(errs, s.removeReplication(ctx, r))
		}
	}
	return errors.Join(errs...)
}

// removeReplication succeeds if the replication is gone. The sender and an operator's command may remove it at the same time.
func (s *Service) removeReplication(ctx context.Context, r *rule.Replication) error {
	err := s.cfg.Replications.Remove(ctx, r.Bucket, r.ID)
	if err == nil {
		return nil
	}
	left, listErr := s.cfg.Replications.List(ctx, r.Bucket)
	if listErr != nil || slices.ContainsFunc(left, func(other rule.Replication) bool { return other.ID == r.ID }) {
		return err
	}
	return nil
}

// thaw lets clients write again after a handover.
func (s *Service) thaw(ctx context.Context) error {
	isFrozen := func(m tablet.Migration) bool { return m.Source == handoverSource && m.IsReplication }
	err := s.eachReplicaChange(ctx, isFrozen, func(rec *tablet.Record) error {
		rec.Migration.State = tablet.MigrationFinished
		return nil
	})
	if err != nil {
		return err
	}
	return s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		if tx.Site().IsStandby {
			return nil
		}
		return tx.SetSite(iam.Site{})
	})
}
