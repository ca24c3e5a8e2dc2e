package standby

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

// This file lets the operator of another site pair with this one, or switch roles with it, without its admin credentials. The
// operator here makes a short-lived token, and the other site signs its calls with that.
//
// A token for a pairing can only make this site send to a standby. One for a switch can also make it hand over, and become the
// standby of the other site.

const (
	tokenLife = time.Hour
	// usedTokenLife replaces tokenLife once the token has changed something. It leaves time for a copy, and for repeating an
	// interrupted command.
	usedTokenLife = 24 * time.Hour
)

// tokenRecord has the site's only token.
const tokenRecord record[token] = "token"

// token is the stored part of a token. The admin listener derives the secret from the id, and checks the signature.
type token struct {
	ID          string    `json:"id"`
	Expires     time.Time `json:"expires"`
	IsInUse     bool      `json:"in_use,omitempty"`
	IsForSwitch bool      `json:"switch,omitempty"`
	// Other is the only site that may use the token. A token for a pairing is tied to its caller by its first change.
	Other string `json:"other,omitempty"`
	// KeepSeconds is how long this site will keep versions as a standby. It is chosen here, so that the next source cannot shorten it.
	KeepSeconds int64 `json:"keep_seconds,omitempty"`
	// Endpoint is the only address with which the token of a switch pairs this site. It is empty if this site knows none.
	Endpoint string `json:"endpoint,omitempty"`
	// PastPairing is the pairing in which this site had been promoted before it made the token, if any. See hasSwitched.
	PastPairing string `json:"past_pairing,omitempty"`
}

var errBadToken = refuse("the token has been used, has expired, or was revoked by a newer one: run `catena replicate token` there again")

func (s *Service) deriveToken(id string) adminapi.Token {
	admin := s.cfg.Admin()
	return adminapi.DeriveToken(id, s.cfg.Secrets()[0], admin.ID, admin.Secret)
}

// NewToken returns a token, and revokes the earlier one.
func (s *Service) NewToken(ctx context.Context, q adminapi.SiteTokenRequest) (none adminapi.SiteToken, _ error) {
	if err := s.requireSwitchLevel(); err != nil {
		return none, err
	}
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return none, err
	}
	t := &token{ID: rand.Text(), Expires: now().Add(tokenLife).Truncate(time.Second), IsForSwitch: q.IsForSwitch}
	keep := adminapi.DefaultKeep
	if in != nil {
		keep = in.Keep
	}
	t.KeepSeconds = cmp.Or(q.KeepSeconds, int64(keep/time.Second))
	if in != nil && !in.isReadOnly() {
		t.PastPairing = in.Pairing
	}
	if t.hasSwitched(in) || in.isReadOnly() && !q.IsForSwitch {
		return none, refuse("this site is a standby: make the token at its source")
	}
	if q.IsForSwitch {
		other, err := s.prepareToFollow(ctx, q.Endpoint)
		if err != nil {
			return none, err
		}
		t.Other, t.Endpoint = other.ID, other.Endpoint
	}
	return adminapi.SiteToken{Token: s.deriveToken(t.ID).Text(), Expires: t.Expires, Endpoint: t.Endpoint}, tokenRecord.write(ctx, s.records, t)
}

// prepareToFollow returns the site whose standby this one becomes in a switch. It saves that site's address, which a standby forgets.
// endpoint replaces that address, unless it is empty.
func (s *Service) prepareToFollow(ctx context.Context, endpoint string) (*adminapi.OtherSite, error) {
	site, err := s.pairStatus(ctx)
	switch {
	case err != nil:
		return nil, err
	case site.Other == nil:
		return nil, refuse("this site has no standby, and has never been one: omit --switch, and pair the sites first")
	case site.AdminIsCopied:
		return nil, &adminapi.Refusal{Reason: "the other site has this site's admin credentials", Cause: adminapi.CauseAdminIsCopied}
	}
	if err := s.WithholdAdmin(ctx); err != nil {
		return nil, err
	}
	site.Other.Endpoint = cmp.Or(endpoint, site.Other.Endpoint)
	return site.Other, otherRecord.write(ctx, s.records, site.Other)
}

// hasSwitched reports whether the site has become a standby since it made the token, and has heard from its source. That ends the
// token without a last request, which could get lost. in may be nil.
func (t *token) hasSwitched(in *inbound) bool {
	return in != nil && in.Pairing != t.PastPairing && (in.hasCatalog() || in.State != adminapi.SiteStandby)
}

// check returns an error unless the token with an id allows a call. t and in may be nil.
func (t *token) check(id string, q *adminapi.TokenCall, in *inbound) error {
	switch {
	case t == nil || t.ID != id || now().After(t.Expires) || t.hasSwitched(in):
		return errBadToken
	case q.Caller.ID == "" || t.Other != "" && t.Other != q.Caller.ID:
		return refuse("the token is for another site")
	case t.IsForSwitch && !q.IsForSwitch:
		return refuse("the token is for a switch: run `catena replicate token` there without --switch")
	case !t.IsForSwitch && !isPartOfPairing(q):
		return refuse("the token is only for a pairing: run `catena replicate token --switch` there")
	}
	return nil
}

// isPartOfPairing reports whether a call is one of the two that `catena replicate pair` makes. Neither makes this site read-only.
func isPartOfPairing(q *adminapi.TokenCall) bool {
	return !q.IsForSwitch && (q.Action == adminapi.DescribeSite || q.Action == adminapi.PairSite)
}

// useToken returns the record of a token that allows a call. The first change ties the token to its caller.
func (s *Service) useToken(ctx context.Context, id string, q *adminapi.TokenCall) (*token, error) {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return nil, err
	}
	t, err := tokenRecord.read(ctx, s.records)
	if err != nil {
		return nil, err
	}
	if err := t.check(id, q, in); err != nil || t.IsInUse || q.Action == adminapi.DescribeSite {
		return t, err
	}
	return tokenRecord.update(ctx, s.records, func(t *token) (*token, error) {
		if err := t.check(id, q, in); err != nil {
			return nil, err
		}
		t.Other, t.IsInUse, t.Expires = q.Caller.ID, true, now().Add(usedTokenLife)
		return t, nil
	})
}

// CallWithToken takes a step for the holder of a token. The caller has checked that the request was signed with the token of that id.
func (s *Service) CallWithToken(ctx context.Context, id string, q adminapi.TokenCall) (reply adminapi.TokenReply, _ error) {
	t, err := s.useToken(ctx, id, &q)
	if err != nil {
		return reply, err
	}
	switch q.Action {
	case adminapi.DescribeSite:
	case adminapi.PairSite:
		err = s.pairWithToken(ctx, t, q.Pairing)
	case adminapi.HandOver:
		if err = s.checkAdmin(ctx, &q.Caller); err == nil { // Accept would refuse only after the promotion
			err = s.ChangeSource(ctx, adminapi.ChangeSource{Action: q.Action})
		}
	case adminapi.CancelHandover:
		err = s.ChangeSource(ctx, adminapi.ChangeSource{Action: q.Action})
	case adminapi.AcceptSite:
		reply.Keys, err = s.acceptWithToken(ctx, t, q.Caller)
	default:
		err = refuse("unknown action %.40q", q.Action)
	}
	if err != nil {
		return reply, err
	}
	if !t.IsForSwitch {
		reply.SecretDigest = s.deriveToken(id).DigestOf(s.cfg.Admin().Secret)
	}
	reply.Site, err = s.pairStatus(ctx)
	return reply, err
}

// pairWithToken pairs this site with the caller, which uses up a token for a pairing. A token for a switch stays valid, but can
// pair only with the address that this site knows, if any. It does so to go back, or to renew the key of a standby that has lost
// it.
func (s *Service) pairWithToken(ctx context.Context, t *token, q adminapi.Pairing) error {
	out, err := outboundRecord.read(ctx, s.records)
	switch {
	case err != nil:
		return err
	case q.Keys.Standby != t.Other:
		return refuse("the token is for another site")
	case t.IsForSwitch && out != nil && (out.Endpoint != q.Endpoint || out.CA != q.CA):
		return refuse("this site has a standby already, at %s", out.Endpoint)
	case t.Endpoint != "" && q.Endpoint != t.Endpoint:
		return refuse("the token copies this site only to %s: for another address, run `catena replicate token --switch --to URL` there", t.Endpoint)
	}
	if err := s.Pair(ctx, q); err != nil || t.IsForSwitch {
		return err
	}
	return tokenRecord.write(ctx, s.records, nil)
}

// acceptWithToken makes this site a standby, but only after its own standby has told it of the promotion. The caller's word does not count.
func (s *Service) acceptWithToken(ctx context.Context, t *token, source adminapi.SiteIdentity) (none adminapi.StandbyKeys, _ error) {
	site, err := s.pairStatus(ctx)
	if err != nil {
		return none, err
	}
	if out := site.Source; site.IsWritable() || out != nil && out.State != adminapi.SiteRetired {
		s.wakeSender()
		return none, &adminapi.Refusal{Reason: "it has not learned of the promotion, for which it must reach the S3 API of the promoted site", Cause: adminapi.CauseNotReady}
	}
	return s.Accept(ctx, adminapi.AcceptSource{Source: source, KeepSeconds: t.KeepSeconds})
}
