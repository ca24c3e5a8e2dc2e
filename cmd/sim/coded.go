package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/rig/protocol/codedsim"
)

// exploreCoded explores the scopes of a coding group, or only the given one.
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
		if o.scope != "" && s.Name != o.scope {
			continue
		}
		if time.Now().After(end) {
			fmt.Fprintf(out, noTimeLeft, s.Name)
			continue
		}
		res := codedsim.Explore(s, o.states, end)
		fmt.Fprintln(out, res)
		if res.Err != nil {
			fmt.Fprintln(out, strings.Join(res.Story, "\n"))
			return fmt.Errorf("scope %s: %w: %w", s.Name, errViolation, res.Err)
		}
	}
	return nil
}
