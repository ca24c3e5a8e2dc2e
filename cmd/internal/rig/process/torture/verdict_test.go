package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// Only contradictions and unanswered requests detect a disabled rule.
func TestWhatCatchesABuild(t *testing.T) {
	wrap := func(err error) error { return fmt.Errorf("round 1: torture: after filling it again: %w", err) }
	for name, c := range map[string]struct {
		err    error
		caught bool
	}{
		"lost":                       {wrap(fmt.Errorf("%w: LOST k", load.ErrContradiction)), true},
		"not answered":               {wrap(fmt.Errorf("%w: list", load.ErrUnanswered)), true},
		"lost beside an end":         {wrap(errors.Join(context.Canceled, load.ErrContradiction)), true},
		"passed":                     {nil, false},
		"nothing tested":             {Result{Rounds: 3}.checkTested(), false},
		"end of the run":             {wrap(context.Canceled), false},
		"time is over":               {wrap(context.DeadlineExceeded), false},
		"server ended":               {wrap(harness.ErrEnded), false},
		"anything that was not that": {wrap(errors.New("Service is unable to handle request.")), false},
	} {
		t.Run(name, func(t *testing.T) {
			var out, errOut bytes.Buffer
			code := mutantExitCode("running", "a_tag", c.err, &out, &errOut)
			require.Equal(t, c.caught, code == 0)
			require.Equal(t, c.caught, out.Len() > 0)
			require.Equal(t, c.caught, errOut.Len() == 0)
		})
	}
}

func TestARunThatDidNothingDoesNotPass(t *testing.T) {
	require.NoError(t, Result{Rounds: 1, Acked: 1, Keys: 1}.checkTested())
	require.Error(t, Result{Acked: 1, Keys: 1}.checkTested())
	require.Error(t, Result{Rounds: 1, Keys: 1}.checkTested())
	require.Error(t, Result{Rounds: 1, Acked: 1}.checkTested())
	modes := []Mode{{Name: "kill", Rounds: 1, Run: func(context.Context, Config, int) (Result, error) {
		t.Error("a negative number of rounds is run")
		return Result{}, nil
	}}}
	require.Equal(t, 2, Main([]string{"-rounds", "-1"}, io.Discard, io.Discard, modes))
}

// After the time limit, no new round begins.
func TestTheLimitEndsARunBetweenRounds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	past, none := Config{Until: time.Unix(1, 0)}, Config{}
	require.False(t, past.hasTime(ctx))
	require.True(t, none.hasTime(ctx))
	cancel()
	require.False(t, none.hasTime(ctx))
}

func TestOneLostStoreIsNoExcuse(t *testing.T) {
	live := adminapi.Store{State: "live", Alive: true}
	silent := adminapi.Store{State: "live"}
	failed, absent, replaced := adminapi.Store{State: "failed"}, adminapi.Store{State: "absent"}, adminapi.Store{State: "replaced"}
	full := adminapi.Store{State: "live", Alive: true, Full: true}
	for name, c := range map[string]struct {
		stores  []adminapi.Store
		excused bool
	}{
		"all":                 {[]adminapi.Store{live, live, live}, false},
		"one failed":          {[]adminapi.Store{live, failed, live}, false},
		"one absent":          {[]adminapi.Store{absent, live, live}, false},
		"one replaced":        {[]adminapi.Store{replaced, replaced, live, live, live}, false},
		"two failed":          {[]adminapi.Store{live, failed, failed}, true},
		"one failed, a slow":  {[]adminapi.Store{live, failed, silent}, true},
		"one is without room": {[]adminapi.Store{live, full, live}, false},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.excused, checkStores(c.stores) != nil)
		})
	}
}
