package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func eventsWith(kind string, state adminapi.TargetState) *adminapi.Events {
	state.Buckets = []string{"photos"}
	return &adminapi.Events{Targets: []adminapi.Target{{ID: "hook:" + kind, TargetSpec: adminapi.TargetSpec{Kind: kind}, TargetState: state}}}
}

func TestEachProblemOfATargetHasOneNextStep(t *testing.T) {
	type state = adminapi.TargetState
	for name, c := range map[string]struct {
		state      state
		level      Level
		fact, step string
	}{
		"away":           {state: state{Failing: true, LastError: "refused", Backlog: 3}, level: Warning, fact: "fails: refused", step: "events test hook:webhook"},
		"filling":        {state: state{Backlog: 9, Fill: 0.25}, level: Warning, fact: "25% of its bound", step: "max_backlog"},
		"nearly full":    {state: state{Failing: true, Backlog: 9, Fill: 0.8}, level: Danger, fact: "80% of its bound", step: "max_backlog"},
		"losing":         {state: state{Failing: true, Backlog: 9, Fill: 1, Dropped: 2}, level: Danger, fact: "NEW EVENTS ARE LOST", step: "bring the target back"},
		"has lost":       {state: state{Dropped: 1}, level: Danger, fact: "has lost 1 event,", step: "events acknowledge hook:webhook"},
		"short of space": {state: state{Backlog: 9, LacksSpace: true}, level: Warning, fact: "little free space", step: "free disk space"},
		"late":           {state: state{Backlog: 1, AgeSeconds: 7200}, level: Warning, fact: "120 minutes", step: "faster"},
		"set aside":      {state: state{SetAside: 2}, level: Warning, fact: "refused 2 events", step: "events set-aside hook:webhook"},
		"missing":        {state: state{MissingAt: []string{"h2"}}, level: Warning, fact: "gateway of h2", step: "MINIO_NOTIFY"},
		"unknown":        {state: state{Unknown: true}, level: Warning, fact: "rules in photos", step: "events remove hook:webhook"},
	} {
		t.Run(name, func(t *testing.T) {
			e := eventsWith("webhook", c.state)
			found := TargetFindings(e)
			require.Len(t, found, 1)
			require.Equal(t, c.level, found[0].Level)
			require.Contains(t, TargetsText(e, "", false), c.fact)
			require.Contains(t, strings.ToLower(found[0].Step), strings.ToLower(c.step))
		})
	}
}

func TestAWorkingTargetNeedsNoAttention(t *testing.T) {
	e := eventsWith("webhook", adminapi.TargetState{Backlog: 40, AgeSeconds: 2, Fill: 0.01, LastError: "503\nforged line"})
	require.Empty(t, TargetFindings(e))
	require.Regexp(t, `hook:webhook +ok +photos +40 +2 seconds +0 +0\n.*last error.*503\?forged line\n$`, TargetsText(e, "", false))
}

func TestAStuckEventIsNamedWithTheCommandThatSkipsIt(t *testing.T) {
	stuck := &adminapi.StuckEvent{Bucket: "photos", Key: "my $cat.jpg", Reason: "500"}
	text := TargetsText(eventsWith("webhook", adminapi.TargetState{Backlog: 1, Failing: true, Stuck: stuck}), "", false)
	require.Contains(t, text, `an event of "photos/my $cat.jpg"`)
	require.Contains(t, text, "`catena events skip hook:webhook 'photos/my $cat.jpg'`")
}

func TestAFillingQueueAsksForAConsumer(t *testing.T) {
	require.Contains(t, TargetsText(eventsWith("queue", adminapi.TargetState{Backlog: 9, Fill: 0.3}), "", false), "Start a consumer")
}
