package standby

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

// This file makes a site a standby. It checks that the source cannot harm the site, makes the site read-only, and creates the user
// whose key the source sends with. A pairing is one such relation between a source and a standby.
//
// A site "goes back" if it becomes the standby of its own former standby, which has been promoted.

// The key of a source belongs to a user of the standby's first account, with this path and this policy.
const (
	pairingPath   = "/catena/standby/"
	pairingPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"catena:Replicate","Resource":"*"}]}`
)

func isPairingUser(e *iam.Entity) bool { return e.Path == pairingPath }

// Accept makes this site a standby, and returns the key for its source. It can be repeated. The earlier key then works until the
// source has used the new one, so a pairing that fails half way breaks nothing.
func (s *Service) Accept(ctx context.Context, q adminapi.AcceptSource) (adminapi.StandbyKeys, error) {
	var keys adminapi.StandbyKeys
	if err := s.requireUpgrade(); err != nil {
		return keys, err
	}
	hasData, err := s.checkSource(ctx, &q)
	if err != nil {
		return keys, err
	}
	isForgotten, err := s.checkForgottenStandby(ctx, &q)
	if err != nil {
		return keys, err
	}
	if err := s.recordOperators(ctx); err != nil {
		return keys, err
	}
	user := iam.NewEntity(iam.KindUser, iam.AccountID(s.cfg.FirstAccount), pairingPath, "source-"+strings.ToLower(rand.Text()[:8]), now())
	user.Inline = map[string]string{"replicate": pairingPolicy}
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil {
		return keys, err
	}
	in, err := inboundRecord.update(ctx, s.records, func(old *inbound) (*inbound, error) {
		in, err := s.nextInbound(old, &q, hasData)
		if err == nil {
			in.User = user.ID
			isBackAfterHandover := out != nil && out.MayHaveSentFinal && !in.SourceHasUpTo.IsZero()
			in.HasHandedOver = in.HasHandedOver || isBackAfterHandover
			if q.ShortenKeep {
				in.Keep = time.Duration(q.KeepSeconds) * time.Second
			}
		}
		return in, err
	})
	if err != nil {
		return keys, err
	}
	key, err := s.becomeStandby(ctx, in, user)
	if err != nil {
		return keys, err
	}
	keys = adminapi.StandbyKeys{Standby: s.cfg.Site, Pairing: in.Pairing, AccessKey: key.ID, SecretKey: key.Secret, Prune: in.HadData || isForgotten}
	if in.Keep > time.Duration(q.KeepSeconds)*time.Second {
		keys.Notes = append(keys.Notes, "The standby keeps versions for "+in.Keep.String()+" as before. "+
			"--shorten-keep shortens that time, and gives up the states before it.")
	}
	if in.mayUndoChanges() {
		keys.Notes = append(keys.Notes, "The source's users, keys, policies and settings of buckets replace those here, even if only this site has revoked them. "+
			"`catena replicate kept list --only-copies` then names each difference.")
	}
	return keys, nil
}

// checkAdmin returns an error if the other site knows this site's admin credentials. An intruder there could discard what this site
// keeps.
func (s *Service) checkAdmin(ctx context.Context, source *adminapi.SiteIdentity) error {
	sentKeys, err := s.sentAdminKeys(ctx)
	if err != nil {
		return err
	}
	key := s.cfg.Admin().ID
	if key == source.AdminKey || slices.Contains(source.RootKeys, key) || slices.Contains(sentKeys, key) {
		return refuse("the other site has the access key %s of this site's admin credentials, so an intruder there could operate the standby. "+
			"Run `catena secrets replace admin-credentials` here, with a new access key, and repeat this command with the new pair. "+
			"Clients keep the old pair, which comes from the source as a key for S3", key)
	}
	return nil
}

// checkSource refuses a source that would endanger this site, and reports whether the site has data of its own. It clears
// q.Source.PromotedFrom if it does not believe that.
func (s *Service) checkSource(ctx context.Context, q *adminapi.AcceptSource) (hasData bool, err error) {
	switch {
	case q.Source.ID == s.cfg.Site:
		return false, refuse("a site cannot be its own standby")
	case q.Source.FirstAccount == s.cfg.FirstAccount:
		return false, refuse("both sites were created with the same cluster secret, so an intruder at one would have the other too: give the standby its own")
	}
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil {
		return false, err
	}
	if !mayHaveBeenStandby(out, q) {
		q.Source.PromotedFrom = ""
	}
	isGoingBack := q.Source.PromotedFrom == s.cfg.Site
	if out != nil && !isGoingBack {
		return false, refuse("the site that is to be the standby has a standby of its own at %s, which has not been promoted to this source: "+
			"check the direction, or run `catena replicate unpair` there", out.Endpoint)
	}
	if err := s.checkAdmin(ctx, &q.Source); err != nil {
		return false, err
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return false, err
	}
	if in.isReadOnly() {
		return in.HadData, nil
	}
	use, err := s.describeUse(ctx)
	if err == nil && use != "" && !isGoingBack && !q.TakeOver {
		err = refuse("the site that is to be the standby has %s. With --take-over it becomes equal to the source. "+
			"It keeps the objects that it loses by that, but not its identities and settings", use)
	}
	return use != "" || isGoingBack || q.TakeOver, err
}

// mayHaveBeenStandby reports whether to believe a new source that says it was this site's standby. Going back skips checks, so this
// site's own record must name that source. Without a record, the operator must consent with --take-over. out may be nil.
func mayHaveBeenStandby(out *outbound, q *adminapi.AcceptSource) bool {
	if out == nil {
		return q.TakeOver
	}
	return out.Standby == q.Source.ID
}

// describeUse names something that a pairing would remove from this site, or returns "".
func (s *Service) describeUse(ctx context.Context) (use string, err error) {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return "", err
	}
	for name, rec := range records {
		if m := rec.Migration; m.IsUnfinished() && !m.IsReplica() {
			return "", refuse("the bucket %s of the standby is being migrated: finish or abandon that first", name)
		}
		if use != "" {
			continue
		}
		err := s.cfg.Backend.RequireUnused(ctx, name)
		if objects.KindOf(err) == objects.KindBucketState {
			use = "objects in the bucket " + name
		} else if err != nil {
			return "", err
		}
	}
	all, err := s.cfg.Directory.Accounts(ctx)
	if use == "" && len(all) > 1 {
		use = "the account " + all[1].Name
	}
	return use, err
}

// nextInbound returns the standby's record after an Accept. old may be nil.
func (s *Service) nextInbound(old *inbound, q *adminapi.AcceptSource, hasData bool) (*inbound, error) {
	keep := time.Duration(q.KeepSeconds) * time.Second
	switch {
	case old.isReadOnly() && old.State == adminapi.SitePromoting:
		return nil, refuse("a promotion of the standby has not ended: repeat `catena replicate promote` there")
	case old.isReadOnly() && old.Source != q.Source.ID:
		return nil, refuse("that site is the standby of another one (%s): promote it first", old.Source)
	case old.isReadOnly():
		if old.hasCatalog() {
			old.RestorableSince = old.earliest() // a longer Keep does not bring back what has expired
		}
		old.Keep, old.EarlierUsers = max(old.Keep, keep), old.users()
		return old, nil
	}
	in := &inbound{State: adminapi.SiteStandby, Pairing: rand.Text(), Source: q.Source.ID, Keep: keep, HadData: hasData}
	if old != nil && !old.earliest().IsZero() {
		in.Keep = max(old.Keep, keep)
	}
	// Choose the source's account that becomes the first account here. A site that goes back gets its own first account again.
	switch isGoingBack := q.Source.PromotedFrom == s.cfg.Site; {
	case old != nil && old.Source == q.Source.ID && old.FirstAccountFrom == "" && isGoingBack: // the source has never had the first account's keys
		in.SourceHasUpTo = q.Source.Shared
	case isGoingBack && q.Source.FirstAs == s.cfg.FirstAccount:
		in.SourceHasUpTo, in.FirstAccountFrom = q.Source.Shared, q.Source.FirstAccount
	case isGoingBack:
		in.SourceHasUpTo, in.FirstAccountFrom = q.Source.Shared, s.cfg.FirstAccount
	case q.TakeOver: // a migration has made this site's first account that of the source
		in.FirstAccountFrom = q.Source.FirstAccount
	}
	if old != nil {
		in.LegacyPairings = old.LegacyPairings
	}
	return in, nil
}

// becomeStandby makes the site read-only for its clients, ends its own copying, and creates the user for the source. It returns
// that user's key.
func (s *Service) becomeStandby(ctx context.Context, in *inbound, user *iam.Entity) (key iam.Key, err error) {
	if err := s.setSite(ctx, iam.Site{IsReadOnly: true, IsStandby: true, Writer: in.Pairing}); err != nil {
		return key, err
	}
	err = s.eachReplicaChange(ctx, nil, func(rec *tablet.Record) error {
		if m := &rec.Migration; !m.IsReplica() || m.Source != in.Pairing {
			if err := s.freeze(rec, in.Pairing); err != nil {
				return err
			}
			switch {
			case m.State == tablet.ReplicaDeleted: // a hidden bucket keeps its time, so the same versions stay only copies
			case !in.SourceHasUpTo.IsZero():
				m.Shared = in.SourceHasUpTo.UnixMilli() - 1
			default:
				m.Shared = nothingShared
			}
		}
		rec.Migration.Keep = in.Keep.Milliseconds()
		return nil
	})
	if err != nil {
		return key, err
	}
	if err := s.suspendTargets(ctx); err != nil {
		return key, err
	}
	if err := s.forgetStandby(ctx); err != nil {
		return key, err
	}
	err = s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) (err error) {
		err = s.deletePairingUsers(tx, func(id string) bool { return !slices.Contains(in.EarlierUsers, id) })
		if err != nil {
			return err
		}
		key, err = tx.CreateKey(user, now())
		return err
	})
	return key, err
}

func (s *Service) deletePairingUsers(tx *iam.Tx, isStale func(id string) bool) error {
	var stale []*iam.Entity
	for _, e := range tx.List(iam.KindUser, iam.AccountID(s.cfg.FirstAccount), "") {
		if isPairingUser(e) && isStale(e.ID) {
			stale = append(stale, e)
		}
	}
	for _, e := range stale {
		if err := tx.Delete(e); err != nil {
			return err
		}
	}
	return nil
}

// revokeEarlierUsers deletes the source's earlier users, once it has proved that it has the caller's key. The record changes last,
// so the next call repeats what has failed.
func (c *call) revokeEarlierUsers(ctx context.Context) error {
	users := c.in.users()
	stale := users[:slices.Index(users, c.caller.Entity.ID)]
	if len(stale) == 0 {
		return nil
	}
	isStale := func(id string) bool { return slices.Contains(stale, id) }
	err := c.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error { return c.deletePairingUsers(tx, isStale) })
	if err != nil {
		return err
	}
	_, err = inboundRecord.update(ctx, c.records, func(in *inbound) (*inbound, error) {
		if in != nil {
			in.EarlierUsers = slices.DeleteFunc(in.EarlierUsers, isStale)
		}
		return in, nil
	})
	return err
}

func (s *Service) setSite(ctx context.Context, site iam.Site) error {
	return s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error { return tx.SetSite(site) })
}

var errMigrating = errors.New("it is being migrated")

// freeze gives a bucket a new run, so that it refuses every writer that does not name that number. A deleted bucket stays hidden.
func (s *Service) freeze(rec *tablet.Record, source string) (err error) {
	m := &rec.Migration
	if m.IsUnfinished() && !m.IsReplica() {
		return errMigrating
	}
	if m.State != tablet.ReplicaDeleted {
		m.State = tablet.ReplicaFollowing
	}
	m.IsReplication, m.Source, m.Began = true, source, now().UnixMilli()
	m.Run, err = s.cfg.Backend.NewRun()
	return err
}
