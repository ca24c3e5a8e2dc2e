package buckets

import (
	"fmt"
	"strings"
	"time"

	"catena/chain/lifecycle"
	"catena/cmd/internal/base/phrase"
)

func days(n int64) string { return phrase.CountOf(int(n), "day") }

// conditions describes a rule's filter in phrases that follow "objects".
func conditions(r lifecycle.Rule) (all []string) {
	for _, f := range []lifecycle.Filter{r.Filter, orZero(r.And)} {
		if prefix := orZero(f.Prefix); prefix != "" {
			all = append(all, fmt.Sprintf("beginning with %q", prefix))
		}
		for _, t := range f.Tags {
			all = append(all, fmt.Sprintf("tagged %s=%s", t.Key, t.Value))
		}
		if f.LargerThan != nil {
			all = append(all, "larger than "+phrase.FormatSize(*f.LargerThan))
		}
		if f.SmallerThan != nil {
			all = append(all, "smaller than "+phrase.FormatSize(*f.SmallerThan))
		}
	}
	return all
}

func ruleScope(r lifecycle.Rule) string {
	if c := conditions(r); len(c) > 0 {
		return "objects " + strings.Join(c, ", ")
	}
	return "all objects"
}

// due describes when an action applies.
func due(age, date, keep int64) string {
	text := "after " + days(age)
	if date > 0 {
		text = "from " + time.UnixMilli(date).UTC().Format(time.DateOnly)
	} else if age == 0 {
		text = "of any age"
	}
	if keep > 0 {
		text += fmt.Sprintf(", except for the newest %d", keep)
	}
	return text
}

func expiresObjects(r lifecycle.Rule) bool { return r.Days > 0 || r.Date > 0 }

func expiresVersions(r lifecycle.Rule) bool { return r.NoncurrentDays > 0 || r.NewerNoncurrent > 0 }

// ruleLosses describes the data that a rule deletes.
func ruleLosses(r lifecycle.Rule) (all []string) {
	if expiresObjects(r) {
		all = append(all, "Objects "+due(r.Days, r.Date, 0))
	}
	if expiresVersions(r) {
		all = append(all, "Old versions "+due(r.NoncurrentDays, 0, r.NewerNoncurrent))
	}
	if r.AbortDays > 0 {
		all = append(all, "Unfinished uploads "+due(r.AbortDays, 0, 0))
	}
	return all
}

// ruleEffects describes all actions of a rule.
func ruleEffects(r lifecycle.Rule) (all []string) {
	for _, loss := range ruleLosses(r) {
		all = append(all, "Delete "+strings.ToLower(loss))
	}
	if orZero(r.ExpiredMarkers) {
		all = append(all, "Remove delete markers that hide nothing")
	}
	if t := r.Transition; t != nil {
		all = append(all, "Erasure code objects "+due(t.Days, t.Date, 0))
	}
	if t := r.NoncurrentTransition; t != nil {
		all = append(all, "Erasure code old versions "+due(t.Days, 0, t.NewerNoncurrent))
	}
	return all
}
