package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// maxShownTablets limits the tablets in the text of a status. The JSON has all.
const maxShownTablets = 10

// printTablets prints the tablets that are large, hot or splitting.
func printTablets(b *strings.Builder, tablets []adminapi.Tablet) {
	for _, t := range tablets[:min(len(tablets), maxShownTablets)] {
		var states []string
		if t.Large {
			states = append(states, fmt.Sprintf("large (%s)", phrase.FormatSize(t.Bytes)))
		}
		if t.Hot {
			states = append(states, fmt.Sprintf("hot (%d writes and %d reads a second)", t.Writes, t.Reads))
		}
		if t.Splitting {
			states = append(states, "splitting")
		}
		fmt.Fprintf(b, "  tablet %d is %s: %s\n    %s\n", t.ID, strings.Join(states, " and "), t.Next, tabletPlace(&t))
	}
	if n := len(tablets) - maxShownTablets; n > 0 {
		fmt.Fprintf(b, "  and %s; --json lists all\n", phrase.CountOf(n, "more such tablet"))
	}
}

// maxShownBuckets limits the buckets of a tablet in the text of a status.
const maxShownBuckets = 5

// tabletPlace describes where a tablet is, and what it contains.
func tabletPlace(t *adminapi.Tablet) string {
	text := fmt.Sprintf("chain %d on stores", t.Chain)
	for _, id := range t.Stores {
		text += fmt.Sprintf(" %.8s", id)
	}
	if n := len(t.Buckets); n > maxShownBuckets {
		text += fmt.Sprintf("; %d buckets", n)
	} else if n > 0 {
		text += "; buckets " + strings.Join(t.Buckets, ", ")
	}
	if t.FirstKey != "" {
		text += fmt.Sprintf("; from key %.60q", t.FirstKey)
	}
	return text
}

// AwaitsSplit reports whether a wait for the plan includes a tablet. It excludes one that is only hot, which may never end.
func AwaitsSplit(t adminapi.Tablet) bool { return t.Pending && (t.Large || t.Splitting) }

func TabletFor(t *state.NotableTablet, buckets map[string]chain.BucketID) adminapi.Tablet {
	first, key := t.FirstKey()
	out := adminapi.Tablet{
		ID: t.ID, Chain: t.Chain, FirstKey: key, Bytes: t.Bytes, Writes: t.Writes, Reads: t.Reads,
		Large: t.Large, Hot: t.Hot, Splitting: t.Splitting, Pending: t.Pending, Next: t.Next,
	}
	for _, r := range t.Members {
		out.Stores = append(out.Stores, r.Store.String())
	}
	for name, id := range buckets {
		if id == first || t.Contains(id[:]) {
			out.Buckets = append(out.Buckets, name)
		}
	}
	slices.Sort(out.Buckets)
	return out
}
