package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/campaign"
	"catena/cmd/internal/codedsim"
	"catena/cmd/internal/harness"
)

// codedSources has the code that the simulations of a coding group run, for campaign.Hash.
var codedSources = []string{"chain", "master/state", "objectd/erasure", "cmd/internal/codedsim"}

// exploreCoded explores the scopes of a coding group, or only the given one. Each is a unit of the campaign.
func exploreCoded(o options, out io.Writer) error {
	var names []string
	for _, s := range codedsim.Scopes() {
		names = append(names, s.Name)
	}
	if o.scope != "" && !slices.Contains(names, o.scope) {
		return fmt.Errorf("no scope %q; there are %s", o.scope, strings.Join(names, ", "))
	}
	end := time.Now().Add(time.Duration(o.minutes * float64(time.Minute)))
	for _, s := range codedsim.Scopes() {
		if o.scope != "" && s.Name != o.scope || time.Now().After(end) {
			continue
		}
		if err := exploreCodedScope(o, s, end, out); err != nil {
			return err
		}
	}
	return nil
}

func exploreCodedScope(o options, s codedsim.Scope, end time.Time, out io.Writer) error {
	root, err := harness.Root()
	if err != nil {
		return err
	}
	slice, err := campaign.Begin(root, "explorer-coded", codedSources...)
	if err != nil {
		return err
	}
	res, units := codedsim.Explore(s, o.states, end), 1
	fmt.Fprintln(out, res)
	if res.Err != nil {
		units = 0
		fmt.Fprintln(out, strings.Join(res.Story, "\n"))
	}
	if o.record {
		detail := map[string]any{"scope": s.Name, "states": res.States, "transitions": res.Transitions, "exhausted": res.Exhausted}
		if err := slice.End(units, detail, res.Err); err != nil {
			return err
		}
	}
	if res.Err != nil {
		return fmt.Errorf("scope %s: %w: %w", s.Name, errViolation, res.Err)
	}
	return nil
}
