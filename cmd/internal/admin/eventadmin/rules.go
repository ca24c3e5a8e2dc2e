package eventadmin

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
	"catena/s3api/s3xml"
)

type rule = bucketspec.EventRule

// Rules handles adminapi.OpEventRules.
func (a Admin) Rules(ctx context.Context, in adminapi.EventRulesRequest) (out adminapi.EventRules, err error) {
	all, err := a.Service.Targets(ctx)
	if err != nil {
		return out, err
	}
	switch in.Action {
	case adminapi.AddEventRule:
		out.Changed, err = a.edit(ctx, in.Bucket, all, func(old []rule) ([]rule, error) { return addRule(all, old, in.Rule) })
	case adminapi.RemoveEventRules:
		out.Changed, err = a.edit(ctx, in.Bucket, all, func(old []rule) ([]rule, error) { return removeRules(all, old, in.Rule) })
	}
	if err != nil {
		return out, err
	}
	stored, err := a.Service.Rules(ctx, in.Bucket)
	out.Rules = rulesOf(all, stored)
	return out, err
}

func addRule(all []notify.Info, old []rule, r rule) ([]rule, error) {
	r, err := normalize(all, r)
	if err != nil {
		return nil, err
	}
	for _, o := range old {
		switch isSame := isSameRule(o, r); {
		case isSame && (r.ID == "" || r.ID == o.ID):
			return old, nil
		case r.ID != "" && r.ID == o.ID:
			return nil, refusef("the bucket has another rule with the id %.70q; `catena events rules` shows it", r.ID)
		}
	}
	for n := 1; r.ID == ""; n++ {
		if id := fmt.Sprint("rule-", n); !slices.ContainsFunc(old, func(o rule) bool { return o.ID == id }) {
			r.ID = id
		}
	}
	return append(old, r), nil
}

func isSameRule(a, b rule) bool {
	hasSameEvents := slices.Equal(slices.Sorted(slices.Values(a.When)), slices.Sorted(slices.Values(b.When)))
	return hasSameEvents && a.Target == b.Target && a.Prefix == b.Prefix && a.Suffix == b.Suffix
}

// removeRules removes the rules for a target, which need not exist any more.
func removeRules(all []notify.Info, old []rule, which rule) ([]rule, error) {
	kept := slices.DeleteFunc(slices.Clone(old), func(r rule) bool {
		return isNamed(target.ID(r.Target), which.Target) && (which.ID == "" || which.ID == r.ID)
	})
	_, err := pick(all, which.Target)
	if errors.Is(err, notify.ErrNotFound) && len(kept) < len(old) {
		return kept, nil
	}
	return kept, refusal(which.Target, err)
}

// normalize returns a rule with the id of its target and the names of its events, as rulesOf does.
func normalize(all []notify.Info, r rule) (rule, error) {
	info, err := pick(all, r.Target)
	if err != nil {
		return r, refusal(r.Target, err)
	}
	r.Target = string(info.ID())
	if r.When, err = bucketspec.ParseEvents(r.When); err != nil {
		return r, refusef("%v", err)
	}
	for _, name := range r.When {
		if !message.IsKnown(name) {
			return r, refusef("there is no event %.70q; docs/reference/events.md lists them", name)
		}
	}
	return r, nil
}

// Declare replaces the rules of an earlier spec, and reports whether that is a change.
func (a Admin) Declare(ctx context.Context, bucket string, own []rule, isDryRun bool) (bool, error) {
	all, err := a.Service.Targets(ctx)
	if err != nil {
		return false, err
	}
	own = slices.Clone(own)
	for i, r := range own {
		if _, err := pick(all, r.Target); isDryRun && errors.Is(err, notify.ErrNotFound) { // the same dry run has not created it
			return true, nil
		}
		if own[i], err = normalize(all, r); err != nil {
			return false, err
		}
	}
	if !isDryRun {
		return a.edit(ctx, bucket, all, func(old []rule) ([]rule, error) { return bucketspec.MergeEvents(old, own), nil })
	}
	stored, err := a.Service.Rules(ctx, bucket)
	old := rulesOf(all, stored)
	return !isSameList(old, bucketspec.MergeEvents(old, own)), err
}

func isSameList(a, b []rule) bool {
	return slices.EqualFunc(a, b, func(a, b rule) bool { return a.ID == b.ID && isSameRule(a, b) })
}

// errUnchanged ends an edit without a write.
var errUnchanged = errors.New("the rules are unchanged")

// edit changes the rules of a bucket, and reports whether they differ. A rule that stays keeps the spelling in which a client stored it.
func (a Admin) edit(ctx context.Context, bucket string, all []notify.Info, change func(old []rule) ([]rule, error)) (bool, error) {
	account, err := a.AccountOf(ctx, bucket)
	if err != nil {
		return false, err
	}
	err = a.Service.EditRules(ctx, bucket, func(n *s3xml.Notification) error {
		old := rulesOf(all, *n)
		wanted, err := change(slices.Clone(old))
		if err != nil {
			return err
		}
		if isSameList(old, wanted) {
			return errUnchanged
		}
		var stored []s3xml.NotificationRule
		for _, r := range wanted {
			if i := slices.IndexFunc(old, func(o rule) bool { return reflect.DeepEqual(o, r) }); i >= 0 {
				stored = append(stored, n.Rules[i])
				continue
			}
			info, _ := pick(all, r.Target) // normalize has found it
			if !isOpenTo(info, account) {
				return refusef("target %s is closed to the account of bucket %s: list all its accounts with `catena events set %[1]s --account`, "+
					"or add another target for this one", r.Target, bucket)
			}
			stored = append(stored, s3xml.NotificationRule{ID: r.ID, ARN: ruleARN(info), Events: r.When, Prefix: r.Prefix, Suffix: r.Suffix})
		}
		n.Rules = stored
		return nil
	})
	if errors.Is(err, errUnchanged) {
		return false, nil
	}
	return err == nil, refusal("", err)
}

// rulesOf returns rules with the ids of their targets. A rule keeps its ARN if that names no target.
func rulesOf(all []notify.Info, n s3xml.Notification) []rule {
	out, known := []rule{}, targetsOf(all)
	for _, r := range n.Rules {
		name := r.ARN
		if id, ok := rules.Resolve(r.ARN, known); ok {
			name = string(id)
		}
		out = append(out, rule{ID: r.ID, Target: name, When: r.Events, Prefix: r.Prefix, Suffix: r.Suffix})
	}
	return out
}

func targetsOf(all []notify.Info) (out []target.Target) {
	for _, info := range all {
		out = append(out, info.Target)
	}
	return out
}

// ruleARN returns the ARN for a new rule. Unlike Amazon's spelling, MinIO's has the kind, and lets rules overlap.
func ruleARN(info notify.Info) string { return info.MinIOARN("") }
