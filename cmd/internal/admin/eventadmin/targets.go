package eventadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
)

// Admin handles requests. It returns an *adminapi.Refusal for what the operator can correct, and other errors as they are.
type Admin struct {
	Service *notify.Service
	// AccountOf returns the id of the account that owns a bucket.
	AccountOf func(ctx context.Context, bucket string) (string, error)
}

// Add handles adminapi.OpAddTarget.
func (a Admin) Add(ctx context.Context, in adminapi.AddTargetRequest) (out adminapi.AddedTarget, err error) {
	t := targetOf(in.TargetSpec)
	if in.Merge {
		if t, err = a.merge(ctx, t); err != nil {
			return out, refusal(in.Name, err)
		}
	}
	info, err := a.Service.Add(ctx, t, notify.AddOptions{Replace: in.Replace || in.Merge, SkipTest: in.SkipTest, Force: in.Force, DryRun: in.DryRun})
	if inUse, ok := errors.AsType[*notify.InUseError](err); ok {
		return out, needsForce("this closes %s to an account, and so removes %s", in.Name, useText(inUse.Use))
	}
	if _, ok := errors.AsType[*notify.UnreachableError](err); ok {
		return out, refusef("nothing was changed: %v. To accept that, skip the test (--no-test)", err)
	}
	if err != nil {
		return out, refusal(in.Name, err)
	}
	return adminapi.AddedTarget{Target: describe(info), Outcome: string(info.Outcome)}, nil
}

// merge returns the stored target with the fields and options that change has.
func (a Admin) merge(ctx context.Context, change target.Target) (target.Target, error) {
	info, err := a.find(ctx, change.Name)
	if err != nil {
		return change, err
	}
	t, err := a.Service.Lookup(ctx, info.ID())
	if err != nil {
		return change, err
	}
	options := map[string]string{}
	maps.Copy(options, t.Options)
	maps.Copy(options, change.Options)
	t.Options, t.Form = options, cmp.Or(change.Form, t.Form)
	if len(change.Accounts) > 0 {
		t.Accounts = change.Accounts
	}
	return t, nil
}

func (a Admin) find(ctx context.Context, name string) (notify.Info, error) {
	all, err := a.Service.Targets(ctx)
	if err != nil {
		return notify.Info{}, err
	}
	return pick(all, name)
}

// pick returns the only target with a name or an id.
func pick(all []notify.Info, name string) (notify.Info, error) {
	var found []notify.Info
	for _, info := range all {
		if isNamed(info.ID(), name) {
			found = append(found, info)
		}
	}
	switch len(found) {
	case 0:
		return notify.Info{}, notify.ErrNotFound
	case 1:
		return found[0], nil
	}
	return notify.Info{}, notify.ErrAmbiguous
}

func isNamed(id target.ID, name string) bool { return name == string(id) || name == id.Name() }

// Act handles adminapi.OpActOnTarget.
func (a Admin) Act(ctx context.Context, in adminapi.TargetRequest) (out adminapi.TargetResponse, err error) {
	switch in.Action {
	case adminapi.TestTarget:
		out.Summary, err = a.test(ctx, in.Target)
	case adminapi.RemoveTarget:
		out, err = a.remove(ctx, in)
	case adminapi.ListSetAside:
		out, err = a.listSetAside(ctx, in.Target)
	case adminapi.SkipKey:
		out, err = a.skip(ctx, in)
	case adminapi.RetrySetAside:
		var n int
		n, err = a.Service.RetrySetAside(ctx, in.Target)
		out = counted("returned %s to the backlog", int64(n))
	case adminapi.DiscardSetAside:
		out, err = a.discard(ctx, in)
	case adminapi.AcknowledgeDrops:
		var n uint64
		n, err = a.Service.AcknowledgeDrops(ctx, in.Target)
		out = counted("acknowledged the loss of %s", int64(n))
	}
	return out, refusal(in.Target, err)
}

func counted(format string, n int64) adminapi.TargetResponse {
	return adminapi.TargetResponse{Events: n, Summary: fmt.Sprintf(format, countEvents(n))}
}

func countEvents(n int64) string { return phrase.CountText(n, "event", "events") }

// test returns what it has checked.
func (a Admin) test(ctx context.Context, name string) (string, error) {
	if err := a.Service.Test(ctx, name); err != nil {
		return "", err
	}
	info, err := a.find(ctx, name)
	if err != nil {
		return "", err
	}
	text := "target " + name + " has accepted a test"
	switch {
	case info.Kind == target.Queue:
		text = "the queue " + name + " exists. It is a part of this cluster, so there is no connection to test"
	case info.Form == target.MinIO:
		text = "target " + name + " accepts connections. It got no message, because MinIO's form has none for tests"
	}
	return strings.Join(append([]string{text}, info.Caveats()...), "; but "), nil
}

func (a Admin) skip(ctx context.Context, in adminapi.TargetRequest) (adminapi.TargetResponse, error) {
	n, err := a.Service.Skip(ctx, in.Target, in.Bucket, in.Key)
	object := fmt.Sprintf("%q", in.Bucket+"/"+in.Key)
	if n == 0 && err == nil {
		err = refusef("no event of %s waits for %s; `catena events list --json` has the exact key of a stuck event", object, in.Target)
	}
	summary := fmt.Sprintf("set aside %s of %s; `catena events retry %s` sends such events again", countEvents(int64(n)), object, in.Target)
	return adminapi.TargetResponse{Events: int64(n), Summary: summary}, err
}

func (a Admin) remove(ctx context.Context, in adminapi.TargetRequest) (adminapi.TargetResponse, error) {
	use, err := a.Service.Remove(ctx, in.Target, in.Force)
	if inUse, ok := errors.AsType[*notify.InUseError](err); ok {
		return adminapi.TargetResponse{}, needsForce("removing %s also removes %s", in.Target, useText(inUse.Use))
	}
	out := adminapi.TargetResponse{Summary: "removed " + in.Target, Events: int64(use.Backlog + use.SetAside), Buckets: use.Buckets}
	if text := useText(use); text != "" {
		out.Summary += ", with " + text
	}
	return out, err
}

func useText(use notify.Use) string {
	var parts []string
	if use.Backlog > 0 {
		parts = append(parts, "its backlog of "+countEvents(int64(use.Backlog)))
	}
	if use.SetAside > 0 {
		parts = append(parts, countEvents(int64(use.SetAside))+" that it has refused")
	}
	if len(use.Buckets) > 0 {
		parts = append(parts, "its rules in "+bucketList(use.Buckets))
	}
	return strings.Join(parts, " and ")
}

func bucketList(names []string) string {
	if len(names) > 5 {
		return fmt.Sprintf("%s and %d other buckets", strings.Join(names[:3], ", "), len(names)-3)
	}
	return strings.Join(names, ", ")
}

// countSetAside returns the number of events that a target has set aside, and an error if some could not be counted.
func (a Admin) countSetAside(ctx context.Context, name string) (n int64, err error) {
	report, err := a.Service.Report(ctx)
	if err != nil {
		return 0, err
	}
	if report.Problem != "" {
		return 0, adminapi.Temporary(errors.New("the events cannot be counted: " + report.Problem))
	}
	for _, t := range report.Targets {
		if isNamed(t.ID(), name) {
			n += int64(t.SetAside)
		}
	}
	return n, nil
}

func (a Admin) listSetAside(ctx context.Context, name string) (out adminapi.TargetResponse, err error) {
	refused, err := a.Service.SetAside(ctx, name, adminapi.MaxSetAside)
	if err != nil {
		return out, err
	}
	out = counted("the target has %s set aside", int64(len(refused)))
	if len(refused) == adminapi.MaxSetAside {
		total, err := a.countSetAside(ctx, name)
		if err != nil {
			return out, err
		}
		out = counted(fmt.Sprintf("these are the first %d of %%s", len(refused)), total)
	}
	for _, r := range refused {
		out.SetAside = append(out.SetAside, adminapi.SetAsideEvent{
			Time: r.Time.UTC().Truncate(time.Second), Event: r.Event, Bucket: r.Bucket, Key: r.Key, VersionID: r.VersionID, Reason: r.Reason,
		})
	}
	return out, nil
}

func (a Admin) discard(ctx context.Context, in adminapi.TargetRequest) (out adminapi.TargetResponse, err error) {
	if in.Force {
		n, err := a.Service.DiscardSetAside(ctx, in.Target)
		return counted("discarded %s", int64(n)), err
	}
	if out, err = a.listSetAside(ctx, in.Target); err != nil || out.Events == 0 {
		return out, err
	}
	return adminapi.TargetResponse{}, needsForce("this deletes %s that %s has refused, and will then never get", countEvents(out.Events), in.Target)
}

func refusef(format string, args ...any) error {
	return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...)}
}

func needsForce(format string, args ...any) error {
	return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...), Cause: adminapi.CauseNeedsForce}
}

// refusal converts the errors of the service about the target with a name.
func refusal(name string, err error) error {
	_, isInvalid := errors.AsType[*target.InvalidError](err)
	_, isUnreachable := errors.AsType[*notify.UnreachableError](err)
	switch {
	case errors.Is(err, notify.ErrNotFound):
		return refusef("there is no target %.70q; see `catena events list`", name)
	case errors.Is(err, notify.ErrMissing):
		return refusef("%v. Restore its MINIO_NOTIFY variables, or add it with `catena events add`", err)
	case errors.Is(err, notify.ErrAmbiguous):
		return refusef("targets of several kinds have the name %s: write %[1]s:KIND, as `catena events list` does", name)
	case errors.Is(err, notify.ErrExists):
		return refusef("%v. Choose another name. To change that target, use `catena events set`, or its kind and --replace", err)
	case isInvalid, isUnreachable, errors.Is(err, notify.ErrFromEnvironment), errors.Is(err, registry.ErrNeedsUpgrade),
		errors.Is(err, notify.ErrSkipInQueue), errors.Is(err, notify.ErrTooManySetAside):
		return refusef("%v", err)
	}
	return err
}
