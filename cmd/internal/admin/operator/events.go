package operator

import (
	"context"

	"catena/cmd/internal/admin/eventadmin"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/route"
)

func init() {
	bind(adminapi.OpListTargets, (*Operator).ListTargets)
	bind(adminapi.OpAddTarget, (*Operator).AddTarget)
	bind(adminapi.OpActOnTarget, (*Operator).ActOnTarget)
	bind(adminapi.OpEventRules, (*Operator).EventRules)
}

func (a accessAdmin) events() eventadmin.Admin {
	return eventadmin.Admin{Service: a.Events, AccountOf: func(ctx context.Context, bucket string) (string, error) {
		b, err := a.srv.Backend.Bucket(ctx, bucket)
		return iam.AccountID(b.Owner), err
	}}
}

// ListTargets handles adminapi.OpListTargets.
func (o *Operator) ListTargets(ctx context.Context, in adminapi.ListTargetsRequest) (out adminapi.Events, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	if in.Bucket == "" {
		out, err = a.events().List(ctx)
	} else {
		out, err = a.events().OpenTo(ctx, in.Bucket)
	}
	return out, accessError(err)
}

// AddTarget handles adminapi.OpAddTarget.
func (o *Operator) AddTarget(ctx context.Context, in adminapi.AddTargetRequest) (out adminapi.AddedTarget, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	out, err = a.events().Add(ctx, in)
	if in.DryRun {
		return out, accessError(err)
	}
	return out, a.auditEvents(ctx, "define", in.Name, out.Outcome+" "+out.Target.Address, err)
}

// ActOnTarget handles adminapi.OpActOnTarget.
func (o *Operator) ActOnTarget(ctx context.Context, in adminapi.TargetRequest) (out adminapi.TargetResponse, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	out, err = a.events().Act(ctx, in)
	if in.Action == adminapi.ListSetAside {
		return out, accessError(err)
	}
	return out, a.auditEvents(ctx, in.Action, in.Target, out.Summary, err)
}

// EventRules handles adminapi.OpEventRules.
func (o *Operator) EventRules(ctx context.Context, in adminapi.EventRulesRequest) (out adminapi.EventRules, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	out, err = a.events().Rules(ctx, in)
	if in.Action == adminapi.ListEventRules {
		return out, accessError(err)
	}
	return out, a.auditEvents(ctx, in.Action+"-rule", route.ARN(in.Bucket, ""), "target "+in.Rule.Target, err)
}

// auditEvents records a change, and returns the error for the client. After a success it counts again, so that the next status has the change.
func (a accessAdmin) auditEvents(ctx context.Context, action, resource, outcome string, err error) error {
	reason := "operators manage all targets"
	if err == nil {
		reason += ": " + outcome
		_, _ = a.Events.Report(ctx) // the next periodic count makes up for a failure
	}
	e := a.newEntry(listener.CallOf(ctx).Caller, "AdminEvents")
	e.Verdict = audit.NewVerdict("events:"+action, resource, policy.Decision{Effect: policy.Allow, Reason: reason})
	return a.finishChange(e, err)
}

// addEvents adds the targets to a status, if this node is a gateway.
func (o *Operator) addEvents(st *adminapi.Status) {
	if a, err := o.accessAdmin(); err == nil {
		st.Events = a.events().Last()
	}
}
