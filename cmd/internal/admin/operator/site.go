package operator

import (
	"context"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/policy"
)

func init() {
	bind(adminapi.OpSite, (*Operator).Site)
	bind(adminapi.OpAcceptSource, (*Operator).AcceptSource)
	bind(adminapi.OpPair, (*Operator).Pair)
	bind(adminapi.OpChangeSource, (*Operator).ChangeSource)
	bind(adminapi.OpPromote, (*Operator).Promote)
	bind(adminapi.OpKept, (*Operator).Kept)
}

// Site handles adminapi.OpSite.
func (o *Operator) Site(ctx context.Context, _ adminapi.SiteRequest) (adminapi.Site, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.Site{}, err
	}
	site, err := a.Standby.Status(ctx)
	return site, accessError(err)
}

// AcceptSource handles adminapi.OpAcceptSource.
func (o *Operator) AcceptSource(ctx context.Context, in adminapi.AcceptSource) (adminapi.StandbyKeys, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.StandbyKeys{}, err
	}
	keys, err := a.Standby.Accept(ctx, in)
	return keys, a.finishSite(ctx, "accept", err)
}

// Pair handles adminapi.OpPair.
func (o *Operator) Pair(ctx context.Context, in adminapi.Pairing) (adminapi.Site, error) {
	a, err := o.accessAdmin()
	if err == nil {
		err = a.finishSite(ctx, "pair", a.Standby.Pair(ctx, in))
	}
	if err != nil {
		return adminapi.Site{}, err
	}
	return o.Site(ctx, adminapi.SiteRequest{})
}

// ChangeSource handles adminapi.OpChangeSource.
func (o *Operator) ChangeSource(ctx context.Context, in adminapi.ChangeSource) (adminapi.Site, error) {
	a, err := o.accessAdmin()
	if err == nil {
		err = a.finishSite(ctx, in.Action, a.Standby.ChangeSource(ctx, in))
	}
	if err != nil {
		return adminapi.Site{}, err
	}
	return o.Site(ctx, adminapi.SiteRequest{})
}

// Promote handles adminapi.OpPromote.
func (o *Operator) Promote(ctx context.Context, in adminapi.PromoteRequest) (adminapi.Promotion, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.Promotion{}, err
	}
	out, err := a.Standby.Promote(ctx, in)
	return out, a.finishSite(ctx, "promote", err)
}

// Kept handles adminapi.OpKept.
func (o *Operator) Kept(ctx context.Context, in adminapi.KeptRequest) (adminapi.KeptPage, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.KeptPage{}, err
	}
	page, err := a.Standby.Kept(ctx, in)
	if in.Action == adminapi.ListKept {
		return page, accessError(err)
	}
	return page, a.finishSite(ctx, in.Action, err)
}

// finishSite writes a change to the audit log and the server's log, and returns its error for the caller.
func (a accessAdmin) finishSite(ctx context.Context, action string, err error) error {
	call := listener.CallOf(ctx)
	e := a.newEntry(call.Caller, "AdminSite")
	e.Verdict = audit.NewVerdict("site:"+action, "*", policy.Decision{Effect: policy.Allow, Reason: "the first root manages the site"})
	if err == nil {
		call.Info("site changed", "action", action)
	}
	return a.finishChange(e, err)
}
