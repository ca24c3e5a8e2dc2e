package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

const (
	// A backlog needs attention from fillWarning of its bound on, and is urgent from fillDanger on. The alerts use the same figures.
	fillWarning = 0.25
	fillDanger  = 0.75
	// lateSeconds is the age from which a backlog needs attention, even if its target reports no error.
	lateSeconds = 60 * 60
)

// TargetCondition returns the urgency of a target's state, and a word or two for it.
func TargetCondition(t adminapi.Target) (Level, string) {
	switch {
	case t.Dropped > 0:
		return Danger, "lost events"
	case t.Fill >= fillDanger:
		return Danger, "nearly full"
	case t.LacksSpace:
		return Warning, "short of space"
	case t.Unknown, len(t.MissingAt) > 0:
		return Warning, "missing"
	case t.Problem != "":
		return Warning, "unusable"
	case t.Failing:
		return Warning, "failing"
	case isBehind(t):
		return Warning, "behind"
	case t.SetAside > 0:
		return Warning, "refused events"
	case len(t.Buckets) == 0:
		return Notice, "no rules"
	}
	return Good, "ok"
}

func isBehind(t adminapi.Target) bool { return t.Fill >= fillWarning || t.AgeSeconds >= lateSeconds }

// TargetFindings returns a finding for each target that needs attention, and one if the facts are incomplete. e may be nil.
func TargetFindings(e *adminapi.Events) []Finding {
	e = cmp.Or(e, &adminapi.Events{})
	var out findings
	for _, t := range e.Targets {
		level, condition := TargetCondition(t)
		f := Finding{
			Kind: "event_target", Level: level, Title: fmt.Sprintf("Event target %s needs attention: %s.", t.ID, condition),
			Lines: targetFacts(t), Step: phrase.Sentence(targetStep(t)), Action: ActionTargets,
			Details: nonEmpty(when(t.Failing, fmt.Sprintf("It fails: %s (at %s).", t.LastError, timeText(t.LastErrorAt.UTC())))),
		}
		if s := t.Stuck; s != nil {
			f.Details = append(f.Details, fmt.Sprintf("It has failed on an event of %q since %s, which holds back that key: %s", s.Bucket+"/"+s.Key, timeText(s.Since.UTC()), s.Reason))
		}
		out.addIf(level >= Warning, f)
	}
	unknown := sentences(e.Problem, when(len(e.Silent) > 0, "these gateways did not answer: "+strings.Join(e.Silent, ", ")))
	out.addIf(len(unknown) > 0, Finding{Kind: "events_unknown", Level: Notice, Title: "Some events or errors of targets could not be counted.", Details: unknown})
	return out
}

// targetFacts returns what is wrong with a target, the worst first, without the errors of its receiver.
func targetFacts(t adminapi.Target) []string {
	return sentences(
		when(t.Dropped > 0, "it has lost "+countEvents(t.Dropped)+", because its backlog reached the bound"),
		when(t.Unknown, "it is defined at no gateway, but has rules in "+strings.Join(t.Buckets, ", ")),
		when(!t.Unknown && len(t.MissingAt) > 0, "it is not defined at the gateway of "+strings.Join(t.MissingAt, ", ")+", where its events wait"),
		when(t.Problem != "", "it cannot be used: "+t.Problem),
		when(t.Backlog > 0 || isBehind(t), fmt.Sprintf("it has %s waiting, for up to %s%s", countEvents(t.Backlog), phrase.AboutTime(t.AgeSeconds), boundText(t.Fill))),
		when(t.LacksSpace, "it has its backlog on disks with little free space. That lowers the bound, most of all after 30 minutes without a delivery"),
		when(t.SetAside > 0, "it has refused "+countEvents(t.SetAside)+" for good. Such events, like skipped ones, are set aside, and block no others"),
	)
}

func countEvents(n int64) string { return phrase.CountText(n, "event", "events") }

func boundText(fill float64) string {
	switch {
	case fill >= 1:
		return ". The backlog is at its bound: NEW EVENTS ARE LOST"
	case fill >= 0.01:
		return fmt.Sprintf(". The backlog is at %d%% of its bound, past which new events are lost", int(100*fill))
	}
	return ""
}

// targetStep returns the one thing to do next. It removes the cause before it clears the traces.
func targetStep(t adminapi.Target) string {
	raise := fmt.Sprintf("`catena events set %s max_backlog=N` raises the bound", t.ID)
	if t.FromEnvironment {
		raise = "the option max_backlog raises the bound"
	}
	switch {
	case t.LacksSpace:
		return "make the target or its consumers take the events, or free disk space. A higher max_backlog does not help"
	case t.Unknown:
		return fmt.Sprintf("restore its variables, or add it with `catena events add`, which keeps the form of its messages. If it is gone for good, run `catena events remove %s`", t.ID)
	case len(t.MissingAt) > 0:
		return "start these gateways with the same MINIO_NOTIFY variables as the others"
	case t.Problem != "":
		return "correct it with `catena events set` or `catena events add --replace`. Its rules and its backlog stay"
	case t.Failing && t.Fill >= fillWarning:
		return "bring the target back. If that takes long, " + raise
	case t.Stuck != nil:
		return fmt.Sprintf("bring the target back, if `catena events test %s` fails. Otherwise fix the receiver for this event, or set the events of its key aside "+
			"with `catena events skip %[1]s %s`", t.ID, phrase.ShellQuote(t.Stuck.Bucket+"/"+t.Stuck.Key))
	case t.Failing:
		return fmt.Sprintf("bring the target back, and check it with `catena events test %s`. Delivery then resumes by itself", t.ID)
	case isBehind(t) && t.Kind == "queue":
		return "start a consumer of the queue, or more of them. If that takes long, " + raise
	case isBehind(t) && t.LastError != "":
		return "if its last error repeats, fix that: an event that fails holds back its key. If the backlog keeps growing, " + raise
	case isBehind(t):
		return "make the target take events faster. If the backlog keeps growing, " + raise
	case t.SetAside > 0:
		return fmt.Sprintf("`catena events set-aside %s` shows the reasons, and how to send or discard these events", t.ID)
	}
	return fmt.Sprintf("let its consumer catch up from a listing of the buckets, and then run `catena events acknowledge %s`", t.ID)
}

// TargetsText returns a table of the targets, and their findings. wide adds their definitions.
func TargetsText(e *adminapi.Events, indent string, wide bool) string {
	return targetsTable(e, indent, wide) + findingsText(indent, TargetFindings(e))
}

func targetsTable(e *adminapi.Events, indent string, wide bool) string {
	rows := [][]string{{"TARGET", "STATE", "ADDRESS", "ACCOUNTS", "BUCKETS", "BACKLOG", "OLDEST", "SET ASIDE", "DROPPED", "ARN"}}
	for _, t := range e.Targets {
		_, condition := TargetCondition(t)
		var address, accounts, oldest, arn string
		if wide {
			address, accounts, arn = t.Address, strings.Join(t.Accounts, ","), t.ARN
		}
		if t.Backlog > 0 {
			oldest = phrase.AboutTime(t.AgeSeconds)
		}
		rows = append(rows, []string{
			t.ID, condition, address, accounts, bucketsText(t.Buckets), fmt.Sprint(t.Backlog), oldest, fmt.Sprint(t.SetAside), fmt.Sprint(t.Dropped), arn,
		})
	}
	text := phrase.FormatTable(indent, rows)
	for _, t := range e.Targets {
		if t.LastError != "" && !t.Failing {
			text += fmt.Sprintf("%sthe last error of %s was at %s: %s\n", indent, t.ID, t.LastErrorAt.UTC().Format(time.RFC3339), phrase.Printable(t.LastError, ""))
		}
	}
	return text
}

func bucketsText(names []string) string {
	if len(names) > 2 {
		return fmt.Sprintf("%s and %d more", names[0], len(names)-1)
	}
	return strings.Join(names, ",")
}

// printEvents prints nothing for a cluster without targets.
func printEvents(b *strings.Builder, e *adminapi.Events) {
	if e != nil && len(e.Targets) > 0 {
		fmt.Fprintf(b, "events: %s\n%s", phrase.CountOf(len(e.Targets), "target"), targetsTable(e, "  ", false))
	}
}
