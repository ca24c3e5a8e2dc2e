package rescue

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
)

// This file matches the names of --gone with what is absent.

// absentee is a node or store that a recovery gives up.
type absentee struct {
	// node is the id of a store's node, if that may name it too.
	id, node string
	// name is its host or directory, if it has one of its own.
	name string
	// why is the reason that the operator must name it. It is empty if that is optional.
	why string
}

// absentees returns what the recovery gives up. The node's own disks need no naming unless they seem to work.
func (f *findings) absentees() (all []absentee) {
	for _, n := range f.AbsentNodes {
		all = append(all, absentee{id: n.ID.String(), name: n.Host, why: fmt.Sprintf("host %s (node %.8s) does not answer: start it if you can", n.Host, n.ID)})
	}
	for _, a := range f.AbsentStores {
		all = append(all, absentee{id: a.Store.String(), why: fmt.Sprintf("store %.8s on %s is missing: bring it back if you can", a.Store, cmp.Or(a.Host, "an unknown host"))})
	}
	for _, l := range f.dirs.Lost {
		a := absentee{id: l.Store.ID.String(), name: l.Store.Path}
		if slices.Contains(f.dirs.LeftOut, l.Store) {
			a.why = fmt.Sprintf("directory %s still has its store, but was not given: add it to the command line", l.Store.Path)
		}
		all = append(all, a)
	}
	return all
}

func (a absentee) hasName(name string) bool {
	path, _ := filepath.Abs(name) // empty after an error
	return a.name != "" && (name == a.name || path == a.name) || cli.HasIDPrefix(a.id, name) || cli.HasIDPrefix(a.node, name)
}

// checkGone returns an error unless the names cover all absentees that need one, and each name is that of an absentee.
func checkGone(all []absentee, names []string) error {
	var errs []error
	for _, name := range names {
		if !slices.ContainsFunc(all, func(a absentee) bool { return a.hasName(name) }) {
			errs = append(errs, fmt.Errorf("--gone %s: nothing with this name is absent; a host that answers is not gone", name))
		}
	}
	var unnamed []string
	for _, a := range all {
		if a.why != "" && !slices.ContainsFunc(names, a.hasName) {
			errs, unnamed = append(errs, errors.New(a.why)), append(unnamed, phrase.ShellQuote(cmp.Or(a.name, a.id[:8])))
		}
	}
	if len(unnamed) > 0 {
		slices.Sort(unnamed)
		errs = append(errs, fmt.Errorf("only if they are gone for good, and stay switched off, add --gone %s", strings.Join(slices.Compact(unnamed), ",")))
	}
	return errors.Join(errs...)
}
