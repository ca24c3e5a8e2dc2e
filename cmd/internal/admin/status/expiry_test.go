package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/expiry"
)

func TestStatusShowsExpiryOfAllNodes(t *testing.T) {
	text := func(workers ...expiry.Status) string {
		views := &ClusterView{Nodes: map[chain.NodeID]*NodeView{}}
		for i, s := range workers {
			views.Nodes[chain.NodeID{byte(i)}] = &NodeView{Expiry: s}
		}
		var b strings.Builder
		printExpiry(&b, expiryOf(views.total().Expiry))
		return b.String()
	}
	require.Empty(t, text(expiry.Status{}))
	at := time.Date(2026, 11, 25, 0, 0, 30, 0, time.UTC)
	require.Equal(t, `expiry: 4 of 7 passes done, the oldest pending since 2026-11-25T00:00:30Z
  since the start: 30 rows scanned; 1 objects, 2 noncurrent versions, 3 delete markers and 4 uploads expired
`, text(
		expiry.Status{Passes: 1, Counts: expiry.Counts{Scanned: 10, Objects: 1, Versions: 2}},
		expiry.Status{Passes: 2, Pending: 1, Since: at.Add(time.Hour), Error: "no lease"},
		expiry.Status{Passes: 4, Pending: 2, Since: at, Counts: expiry.Counts{Scanned: 20, Markers: 3, Uploads: 4}},
	))
}

func TestStatusShowsThatLocksDelayExpiry(t *testing.T) {
	var b strings.Builder
	printExpiry(&b, expiryOf(expiry.Status{Passes: 1, Counts: expiry.Counts{Locked: 2}}))
	require.Contains(t, b.String(), "object lock kept a version that was due 2 times")
}

func TestStatusWarnsOfAShortDayWithoutRules(t *testing.T) {
	var sum expiry.Status
	for _, day := range []time.Duration{0, time.Hour, 10 * time.Second, time.Minute, 0} {
		sum.Add(expiry.Status{ShortDay: day})
	}
	text := verboseText(t, adminapi.Status{Expiry: expiryOf(sum)})
	require.Regexp(t, "(?s)delete files early.*A day lasts 10 s", text)
	require.NotContains(t, text, "passes")
}
