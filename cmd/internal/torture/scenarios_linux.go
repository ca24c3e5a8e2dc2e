package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/campaign"
)

// figures has what a scenario has measured, for the record.
type figures map[string]any

// pendingScenarios returns the scenarios to run: the selected ones, or else those that no slice has completed with as much data. If
// the campaign is complete, it returns all.
func pendingScenarios(cfg Config, all []string) ([]string, error) {
	for _, name := range cfg.Scenarios {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("torture: no scenario %q; there are: %s", name, strings.Join(all, ", "))
		}
	}
	if cfg.Scenarios != nil {
		return cfg.Scenarios, nil
	}
	pending := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return slices.ContainsFunc(cfg.Recorded, func(l campaign.Line) bool {
			// Each scenario has its own cluster, so it counts even if a later one has failed.
			completed, _ := l.Detail["scenarios"].(map[string]any)
			data, _ := l.Detail["data_bytes"].(float64)
			// A missed goal counts too. Repeating only the misses would let a noisy scenario pass by chance.
			return completed[name] != nil && int64(data) >= cfg.Data
		})
	})
	if len(pending) == 0 {
		return all, nil
	}
	return pending, nil
}

// missedGoals is the key in a scenario's figures for the names of the goals that it has missed.
const missedGoals = "missed_goals"

// judge records a missed goal, and returns the verdict as a word.
func (f figures) judge(goal string, met bool) string {
	if met {
		return "met"
	}
	missed, _ := f[missedGoals].([]string)
	f[missedGoals] = append(missed, goal)
	return "MISSED"
}

// runScenarios runs the pending scenarios. Each is a round. A missed goal fails the run, but does not end it.
func (t *trial) runScenarios(ctx context.Context, rounds int, all []string, run func(name string) (figures, error)) (Result, error) {
	pending, err := pendingScenarios(t.Config, all)
	completed := map[string]figures{}
	var misses []error
	for _, name := range pending {
		if t.rounds == rounds || !t.hasTime(ctx) {
			break
		}
		var f figures
		if f, err = run(name); err != nil {
			err = fmt.Errorf("%s: %w", name, err)
			break
		}
		if goals := f[missedGoals]; goals != nil {
			misses = append(misses, fmt.Errorf("%s: missed the goals %v", name, goals))
		}
		completed[name] = f
		t.rounds++
	}
	return t.result(map[string]any{"scenarios": completed, "data_bytes": t.Data}), errors.Join(append(misses, err)...)
}

// fill stores Config.Data bytes. They are read back at the end of the cluster.
func (t *trial) fill(ctx context.Context) error {
	l := t.newLoad(normalPause, true)
	l.Fill(ctx, t.cluster.Gateways()[0], t.Data)
	if v := l.Verdict(); v.Failed > 0 {
		return fmt.Errorf("torture: %d requests failed while the cluster was filled; the last: %v", v.Failed, v.LastFailure)
	}
	return ctx.Err()
}
