package main

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"catena/chain/chaintest"
)

// exploreGC is the GC percentage during an exploration. It is low to keep the heap small.
const exploreGC = 40

// exploreCalm selects every 500th state for a check of liveness: without more faults, the chain must
// get all its members.
const exploreCalm = 500

// errViolation is returned if an invariant is violated.
var errViolation = errors.New("invariant violated")

// noTimeLeft is the result of a scope that the run has not reached.
const noTimeLeft = "scope %s: not explored, -minutes are over\n"

// explore explores the scopes of an index chain, or only the given one.
func explore(o options, out io.Writer) error {
	scopes, err := scopesNamed(o.scope)
	if err != nil {
		return err
	}
	debug.SetGCPercent(exploreGC)
	end := time.Now().Add(time.Duration(o.minutes * float64(time.Minute)))
	for _, s := range scopes {
		left := time.Until(end)
		if left <= 0 {
			fmt.Fprintf(out, noTimeLeft, s.Name)
			continue
		}
		res := chaintest.Explore(s, chaintest.ExploreOptions{States: o.states, Time: left, Calm: exploreCalm})
		fmt.Fprintln(out, res)
		if res.Err != nil {
			fmt.Fprintln(out, strings.Join(res.Story, "\n"))
			return fmt.Errorf("scope %s: %w: %w", s.Name, errViolation, res.Err)
		}
	}
	return nil
}

// scopesNamed returns the scope with the given name, or all scopes if the name is empty.
func scopesNamed(name string) ([]chaintest.Scope, error) {
	if name == "" {
		return chaintest.Scopes(), nil
	}
	var names []string
	for _, s := range chaintest.Scopes() {
		if s.Name == name {
			return []chaintest.Scope{s}, nil
		}
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return nil, fmt.Errorf("no scope %q; there are %s", name, strings.Join(names, ", "))
}
