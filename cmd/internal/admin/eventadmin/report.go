package eventadmin

import (
	"context"
	"slices"
	"time"

	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
)

// List counts the events of all targets.
func (a Admin) List(ctx context.Context) (adminapi.Events, error) {
	report, err := a.Service.Report(ctx)
	return eventsOf(report), err
}

// OpenTo returns the targets to which a bucket may send, with the ARNs for its rules. They have no counts.
func (a Admin) OpenTo(ctx context.Context, bucket string) (adminapi.Events, error) {
	out := adminapi.Events{Targets: []adminapi.Target{}}
	account, err := a.AccountOf(ctx, bucket)
	if err != nil {
		return out, err
	}
	all, err := a.Service.Targets(ctx)
	for _, info := range all {
		if isOpenTo(info, account) {
			t := describe(info)
			t.ARN = ruleARN(info)
			out.Targets = append(out.Targets, t)
		}
	}
	return out, err
}

// isOpenTo only serves lists and messages. The service enforces the right.
func isOpenTo(info notify.Info, account string) bool {
	return slices.Contains(info.Accounts, account) || slices.Contains(info.Accounts, target.AllAccounts)
}

// Last returns the latest count without waiting, or nil if it has no target.
func (a Admin) Last() *adminapi.Events {
	report := a.Service.LastReport()
	if len(report.Targets) == 0 {
		return nil
	}
	return new(eventsOf(report))
}

func eventsOf(r notify.Report) adminapi.Events {
	out := adminapi.Events{Targets: []adminapi.Target{}, At: r.At.UTC().Truncate(time.Second), Silent: r.Silent, Problem: r.Problem}
	for _, from := range r.Targets {
		t := describe(from.Info)
		t.TargetState = adminapi.TargetState{
			Buckets: from.Buckets, Backlog: int64(from.Backlog), BacklogBytes: int64(from.BacklogBytes), Fill: from.Fill, LacksSpace: from.LacksSpace,
			Dropped: int64(from.Dropped), SetAside: int64(from.SetAside), Delivered: int64(from.Delivered),
			Failing: from.IsFailing, LastError: from.LastError, LastErrorAt: from.LastErrorAt.UTC().Truncate(time.Second), MissingAt: from.MissingAt, Unknown: from.IsUnknown,
		}
		if s := from.Stuck; s.Key != "" {
			t.Stuck = &adminapi.StuckEvent{Bucket: s.Bucket, Key: s.Key, Since: s.Since.UTC().Truncate(time.Second), Reason: s.Reason}
		}
		if from.Backlog > 0 && !from.Oldest.IsZero() {
			t.AgeSeconds = max(int64(r.At.Sub(from.Oldest)/time.Second), 0)
		}
		out.Targets = append(out.Targets, t)
	}
	return out
}

func describe(info notify.Info) adminapi.Target {
	return adminapi.Target{
		TargetSpec: adminapi.TargetSpec{Name: info.Name, Kind: string(info.Kind), Form: string(info.Form), Accounts: info.AccountNames, Options: info.Options},
		ID:         string(info.ID()), ARN: info.ARN, Address: info.Address, FromEnvironment: info.FromEnvironment, Problem: info.Problem, Caveats: info.Caveats(),
	}
}
