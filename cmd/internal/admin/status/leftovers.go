package status

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// printReclaimable prints how much of a store's space is no longer used, and when it is freed.
// A store that does not serve frees nothing.
func printReclaimable(b *strings.Builder, st adminapi.Status, s adminapi.Store) {
	if !s.Serves() {
		return
	}
	PrintLeftover(b, s)
	if s.Space == nil || s.Space.Quarantined == 0 {
		return
	}
	fmt.Fprintf(b, "  store %.8s has %s in quarantine: dropped by %s if no object needs them and their chains have all members%s\n",
		s.ID, CopiesOf(s.Space.Quarantined, s.Space.QuarantinedBytes), s.Space.QuarantinedUntil.Format(time.RFC3339), listHint(st, s))
}

// lacksAPI reports whether a node with these comma-separated roles has no admin API. That is the case if it has only stores.
func lacksAPI(roles string) bool { return roles == chain.RoleStore.String() }

// listHint names the command that lists the quarantine of a store. Only the store's own node can answer it.
func listHint(st adminapi.Status, s adminapi.Store) string {
	switch {
	case slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == s.Node && lacksAPI(strings.Join(n.Roles, ",")) }):
		return ""
	case HasSeveralNodes(st):
		return fmt.Sprintf(" (`catena quarantine list` on host %s)", s.Host)
	}
	return " (`catena quarantine list`)"
}

// PrintLeftover prints how many chains a store has left, and when it frees their space. These
// copies are not in quarantine.
func PrintLeftover(w io.Writer, s adminapi.Store) {
	if s.Leftover == 0 || !s.Serves() {
		return
	}
	when := "some time (--quarantine-grace) after its chain has all its members"
	if !s.LeftoverUntil.IsZero() {
		when = "by " + s.LeftoverUntil.Format(time.RFC3339) + " if its chain has all its members"
	}
	fmt.Fprintf(w, "  store %.8s still has copies of %s that it has left; each is removed %s, or earlier if the disk is full\n", s.ID, phrase.CountOf(s.Leftover, "chain"), when)
}

// CopiesOf formats a number of copies with their size.
func CopiesOf(n int, bytes int64) string {
	size := phrase.FormatSize(bytes)
	if n == 1 {
		return "1 copy of " + size
	}
	return fmt.Sprintf("%d copies (%s in total)", n, size)
}
