package torture

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/siege"
)

// phaseOf is a phase in which every operation took as long, n times each.
func phaseOf(name string, took time.Duration, n int) *phase {
	p := newPhase(name)
	for _, op := range load.Operations {
		for range n {
			p.observe(load.Operation{Name: op, Took: took})
		}
	}
	p.memory, p.duration = 1, time.Minute
	return p
}

func TestSiegeVerdict(t *testing.T) {
	const ms = time.Millisecond
	isLatency := regexp.MustCompile(`p9\d|median|samples`)
	observe := func(p *phase, n int, op load.Operation) {
		for range n {
			p.observe(op)
		}
	}
	for name, c := range map[string]struct {
		// spoil changes what is otherwise a pass.
		spoil func(quiet, one, other *phase)
		want  string // part of the verdict or of a missed goal; empty for neither
	}{
		"passes":              {func(_, _, _ *phase) {}, ""},
		"one slow in hundred": {func(_, one, _ *phase) { observe(one, 5, load.Operation{Name: "get", Took: 70 * ms}) }, ""},
		"p99 over the whole siege": {func(_, one, other *phase) {
			observe(one, 20, load.Operation{Name: "get", Took: 31 * ms})
			observe(other, 20, load.Operation{Name: "get", Took: 31 * ms})
		}, "all attacks: get: p99"},
		"p95 of one attack": {func(_, one, other *phase) {
			observe(one, 60, load.Operation{Name: "list", Took: 31 * ms})
			observe(other, 10_000, load.Operation{Name: "list", Took: 9 * ms})
		}, "one: list: p95"},
		"all clients wait for one answer": {func(_, one, _ *phase) {
			observe(one, 8, load.Operation{Name: "put", Took: 9 * time.Second})
		}, "one: put: p95"},
		"slow beside many attacks": {func(_, one, _ *phase) {
			one.saturated = true
			observe(one, 60, load.Operation{Name: "list", Took: 900 * ms})
		}, ""},
		"standstill beside many attacks": {func(_, one, _ *phase) {
			one.saturated = true
			observe(one, 600, load.Operation{Name: "list", Took: 1100 * ms})
		}, "one: list: the median"},
		"a failed operation": {func(_, _, other *phase) {
			observe(other, 1, load.Operation{Name: "put", Took: ms, Err: errors.New("refused")})
		}, "other: 1 operations failed for good, the first: put after 1ms: refused"},
		"a failed operation without attack": {func(quiet, _, _ *phase) {
			observe(quiet, 1, load.Operation{Name: "put", Took: ms, Err: errors.New("refused")})
		}, "quiet: 1 operations failed"},
		"a wrong answer after a refusal": {func(_, one, _ *phase) {
			observe(one, 1, load.Operation{Name: "put", Err: errors.New("refused")})
			observe(one, 1, load.Operation{Name: "get", Err: fmt.Errorf("%w: LOST k", load.ErrContradiction)})
		}, "LOST k"},
		"memory":               {func(_, one, _ *phase) { one.memory = siegeMemory + 1 }, "one: the server took"},
		"memory not measured":  {func(_, one, _ *phase) { one.memory = 0 }, "one: the server's memory was not measured"},
		"lost, or down":        {func(_, one, _ *phase) { one.recoveryErr = load.ErrContradiction }, "one: afterwards: load: contradicts"},
		"an incomplete attack": {func(_, one, _ *phase) { one.incomplete = errors.New("3 of 4") }, "one: tested nothing: 3 of 4"},
		"a lost leader":        {func(_, one, _ *phase) { one.leadersLost = 1 }, "one: the masters lost their leader"},
		"too few samples": {func(quiet, _, _ *phase) {
			*quiet = *phaseOf("quiet", 10*ms, siegeSamples-1)
		}, "99 samples are too few"},
	} {
		t.Run(name, func(t *testing.T) {
			quiet, one, other := phaseOf("quiet", 10*ms, 1000), phaseOf("one", 20*ms, 500), phaseOf("other", 20*ms, 500)
			c.spoil(quiet, one, other)
			err := siegeVerdict(quiet, []*phase{one, other})
			misses := strings.Join(missedLatencyGoals(quiet, []*phase{one, other}), "\n")
			switch {
			case c.want == "":
				require.NoError(t, err)
				require.Empty(t, misses)
			case isLatency.MatchString(c.want):
				require.NoError(t, err, "latency fails no run")
				require.Contains(t, misses, c.want)
			default:
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}

// Every attack has a turn of its own, and one beside others.
func TestSiegeTurnsHaveEveryAttack(t *testing.T) {
	turns, err := siegeTurns(nil)
	require.NoError(t, err)
	alone, beside := map[string]bool{}, map[string]bool{}
	for _, turn := range turns {
		for _, a := range turn.attacks {
			if len(turn.attacks) == 1 {
				alone[a.Name] = true
			} else {
				beside[a.Name] = true
			}
		}
	}
	require.Len(t, alone, len(siege.All()))
	require.Equal(t, alone, beside)
	_, err = siegeTurns([]string{"silent+nothing"})
	require.Error(t, err)
	turns, err = siegeTurns([]string{"silent+reset", "slow", "none"})
	require.NoError(t, err)
	require.Len(t, turns, 3)
	require.Len(t, turns[0].attacks, 2)
	require.Empty(t, turns[2].attacks)
}

func TestTurnsThatSaturateLastLonger(t *testing.T) {
	turns, err := siegeTurns([]string{"exhaust", "all"})
	require.NoError(t, err)
	require.Equal(t, []time.Duration{time.Minute, 2 * time.Minute, time.Minute}, turnLengths(turns, 3, 4*time.Minute))
}

func TestTheExhaustSetHasALimitOnP99(t *testing.T) {
	turns, err := siegeTurns([]string{"exhaust", "all"})
	require.NoError(t, err)
	require.Len(t, turns[0].attacks, 6)
	require.False(t, turns[0].saturates())
	require.True(t, turns[1].saturates())
}

func TestSiegePassesOnAndReportsMaxRequests(t *testing.T) {
	for limit, want := range map[int][]string{0: nil, 70: {"--max-requests", "70"}} {
		s, err := newSiege(Config{Work: t.TempDir(), Writers: 1, Keys: 1, MaxRequests: limit})
		require.NoError(t, err)
		require.Equal(t, want, s.options.Args)
		require.Equal(t, limit, s.figures()["max_requests"])
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestClientsKeepTheirConnectionsForAWhile(t *testing.T) {
	closed := 0
	r := &reconnecting{next: transportFunc(func(req *http.Request) (*http.Response, error) {
		if req.Close {
			closed++
		}
		return nil, nil
	})}
	req, err := http.NewRequest(http.MethodGet, "http://s3/", nil)
	require.NoError(t, err)
	for range 100 {
		_, _ = r.RoundTrip(req)
	}
	require.Equal(t, 5, closed)
	require.False(t, req.Close, "the caller's request is not changed")
}
