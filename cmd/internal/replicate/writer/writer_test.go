package writer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// site has the positions that its history has begun. The test knows from them whether it may write.
type site struct {
	State
	begun []string
}

func (s site) clone() *site {
	s.Seen, s.Sent, s.begun = slices.Clone(s.Seen), slices.Clone(s.Sent), slices.Clone(s.begun)
	return &s
}

// Copies of a site advance in turn, and crash at any step.
func TestASiteWritesExactlyIfItHasBegunTheTargetsPosition(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		sites, target := []*site{{State: State{Writer: "w", Prefixes: []string{""}}}}, Record{}
		for step := range 100 {
			s := sites[rng.IntN(len(sites))]
			if rng.IntN(15) == 0 {
				sites = append(sites, s.clone())
			}
			verdict := s.Check([]Record{target})
			require.Equal(t, target.Token == "" || slices.Contains(s.begun, target.Token), verdict == Current, "seed %d, step %d", seed, step)
			if verdict != Current {
				require.Equal(t, SiteRolledBack, verdict)
				continue
			}
			token := fmt.Sprint(step)
			s.Advance([]string{""}, []Record{target}, token, time.Time{})
			s.begun = append(s.begun, token)
			if rng.IntN(2) == 0 {
				continue
			}
			target = Record{Writer: s.Writer, Position: s.Position, Token: token}
			if rng.IntN(2) == 0 {
				s.Finish(target, "", Pace{}, time.Time{})
			}
		}
	}
}

func TestSteadyWritesKeepThePace(t *testing.T) {
	pace := Pace{Shortest: time.Second, Average: 10 * time.Minute, Burst: 60}
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	var s State
	advance := func(now time.Time) time.Duration {
		s.Advance(nil, nil, "t", now)
		s.Finish(Record{Position: s.Position}, "", pace, now)
		return s.Until.Sub(now)
	}
	now := start
	for now.Sub(start) < 30*24*time.Hour {
		batch := advance(now)
		require.GreaterOrEqual(t, batch, time.Second)
		now = now.Add(batch)
	}
	require.InDelta(t, 30*24*6+60, s.Position, 2)

	require.False(t, s.IsInBatch(start, time.Second), "the clock was set back")
	require.Equal(t, pace.Average, advance(start))
	require.Equal(t, pace.Shortest, advance(start.Add(time.Hour)), "a rest restores short batches")
}

func TestAPositionIsOnItsWayUntilItsOwnWriteEnds(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	ends := map[string]func(*State, Record){
		"stored":  func(s *State, r Record) { s.Finish(r, "", Pace{}, now) },
		"refused": func(s *State, r Record) { s.Finish(r, "denied", Pace{}, now) },
		"failed":  (*State).Fail,
	}
	for name, end := range ends {
		s := State{Writer: "w"}
		for range 3 {
			require.False(t, s.IsOnItsWay(), name)
			s.Advance(nil, nil, "t", now)
			end(&s, Record{Writer: "w", Position: s.Position - 1})
			end(&s, Record{Writer: "other", Position: s.Position})
			require.True(t, s.IsOnItsWay(), name)
			end(&s, Record{Writer: "w", Position: s.Position})
		}
	}
}

func TestABatchOutlastsTheRequestsOfASlowTarget(t *testing.T) {
	pace := Pace{Shortest: time.Second, Average: time.Minute, Burst: 60}
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	batches := map[time.Duration]time.Duration{
		100 * time.Millisecond: time.Second,
		2 * time.Second:        8 * time.Second,
		time.Hour:              time.Minute,
		-time.Hour:             time.Second, // the clock was set back
	}
	for took, want := range batches {
		var s State
		s.Advance(nil, nil, "t", start)
		s.Finish(Record{Position: s.Position}, "", pace, start.Add(took))
		require.Equal(t, want, s.Until.Sub(start.Add(took)), "the write took %v", took)
	}
}
