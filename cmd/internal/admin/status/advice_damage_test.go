package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
)

// Regression: while one store had returned damaged data, and the log of another was damaged, status said both to leave
// the second disk as it is and to empty it. Its data cannot be used, so nothing is lost.
func TestAdviceAboutTwoDamagedStoresAgrees(t *testing.T) {
	next := func(c ...fact) string { return absentAdvice.first(absent(used, broken, damagedElsewhere, facts(c...))) }
	const keep = "keep its directory unless its disk is lost for good"
	unusable := next(damaged)
	require.Contains(t, unusable, "move everything in /d2 to another disk, so that it is empty")
	require.NotContains(t, unusable, keep)
	require.Contains(t, next(damaged, rebuilt), keep, "a restart brings its data back")
	require.Contains(t, next(), keep)

	stores := []adminapi.Store{{ID: "0123456789", Path: "/d1", Alive: true, Space: &adminapi.Space{DamagedReads: 2}}, {ID: "abcdef0123", Path: "/d3", Next: unusable}}
	st := master.Status{BelowFactor: 4, Stores: []master.StoreStatus{{Alive: true}, {Away: &master.Away{Broken: true}}}}
	require.Contains(t, damagedReadsAdvice(planReplacements(stores, &st, nil), 0), "do not remove, empty or replace any other disk unless the advice about it says so")
}

// Regression: status advised to empty a directory that had the only intact copies of chunks, without a warning. Only its
// identity file was damaged.
func TestAdviceKeepsADamagedStoreWhileOthersHaveDamage(t *testing.T) {
	next := func(c fact) string { return absentAdvice.first(absent(damagedElsewhere, c)) }
	require.Contains(t, next(damaged), "so delete none of its files")
	require.Contains(t, next(lostAs(datadir.Damaged)), "start once with --rebuild-identity /d2; keep its directory")
}

func TestStatusDoesNotCallDeletedDataAnObjectWithoutACopy(t *testing.T) {
	st := adminapi.Status{Factor: 1, Uncounted: 1, DamagedObjects: []adminapi.DamagedObject{{Key: "k", Resolved: true}}}
	require.Contains(t, belowText(st), "replaced or deleted data")
	st.DamagedObjects = append(st.DamagedObjects, adminapi.DamagedObject{Key: "live"})
	require.Contains(t, belowText(st), "no working copy")
}
