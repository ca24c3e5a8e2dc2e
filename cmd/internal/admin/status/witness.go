package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file says whether a single server goes on with a minority of its disks.

// hasWitness reports whether the server needs no majority of its disks.
func hasWitness(st adminapi.Status) bool { return st.Witness != nil && st.Witness.Active }

// needsBothDisks reports whether the masters have two voters, and stop if either fails.
func needsBothDisks(st adminapi.Status) bool { return st.VotersWanted == 2 && !hasWitness(st) }

// isListed reports whether the witness lists a master that works.
func isListed(st adminapi.Status) bool {
	working := mastersWithFiles(st)
	return slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool { return m.Listed && slices.Contains(working, m.Store) })
}

func printWitness(b *strings.Builder, st adminapi.Status) {
	switch w := st.Witness; {
	case w == nil:
	case w.Error != "":
		fmt.Fprintf(b, "  THE MASTERS WAIT, because they cannot record a lost disk in the state directory: %s\n"+
			"    make that writable, or restart with all disks; if both are lost for good, stop the server and run `catena recover DIR...`\n", w.Error)
	case w.Active && w.Problem == "":
		fmt.Fprintf(b, "  witness %s: the server goes on as long as one up-to-date disk with a master is left\n", w.Dir)
	case w.Active:
		fmt.Fprintf(b, "  the witness does not work, so the server may stop if a disk fails: %s\n", w.Problem)
	case st.VotersWanted == 2:
		fmt.Fprintf(b, "  NO WITNESS, so the server stops, and cannot start, if either disk fails: %s\n", w.Problem)
	default:
		fmt.Fprintf(b, "  no witness, so the server needs most of its disks with a master: %s\n", w.Problem)
	}
}

// countSoleCopies returns the number of chains that serve reads from their last copy, and accept no writes.
func countSoleCopies(st adminapi.Status) (n int) {
	for _, c := range st.Trouble {
		if c.Unwritable && !c.Down && len(c.Serving) == 1 && slices.Equal(c.Serving, c.Recoverable) {
			n++
		}
	}
	return n
}

// printSoleCopies explains how chains that have only one copy left get their writes back.
func printSoleCopies(b *strings.Builder, st adminapi.Status) {
	waiting := countSoleCopies(st)
	if waiting == 0 || !hasWitness(st) || liveStores(st) > 1 {
		return
	}
	fmt.Fprintf(b, "  ONE COPY IS LEFT of %s: reads go on, but writes wait for a second copy; bring back or replace a disk, or run `catena store add DIR`\n",
		phrase.CountOf(waiting, "chain"))
	if st.Coding == nil {
		fmt.Fprintf(b, "    to accept writes with one copy, run `catena factor 2`, and `catena factor %d` when the disks are replaced\n", st.Factor)
	}
}
