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

// printReclaimable prints how much space of the stores is no longer used, and when it is freed. A store that does not serve frees nothing.
func printReclaimable(b *strings.Builder, st adminapi.Status) {
	if r := st.Releasing; r != nil && r.Bytes > 0 {
		fmt.Fprintf(b, "deleted objects: up to %s is freed by %s\n", phrase.FormatSize(r.Bytes), timeText(r.Until))
	}
	for _, s := range st.Stores {
		PrintLeftover(b, s)
		if s.Serves() && s.Space != nil && s.Space.Quarantined > 0 {
			fmt.Fprintf(b, "  store %.8s has %s in quarantine: dropped by %s if no object needs them and their chains have all members%s\n",
				s.ID, CopiesOf(s.Space.Quarantined, s.Space.QuarantinedBytes), timeText(s.Space.QuarantinedUntil),
				when(hasAPI(st, s), " (`catena quarantine list`"+when(HasSeveralNodes(st), " on host "+s.Host)+")"))
		}
	}
}

// hasAPI reports whether the node of a store has an admin API. One with only stores has none, and no other node sees its quarantine.
func hasAPI(st adminapi.Status, s adminapi.Store) bool {
	return !slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool {
		return n.ID == s.Node && slices.Equal(n.Roles, []string{chain.RoleStore.String()})
	})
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
