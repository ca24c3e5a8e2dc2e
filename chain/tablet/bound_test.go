package tablet_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
)

// putLarge writes a key whose change rows have 60 KB each.
func (w *world) putLarge(n int) {
	put := inline(n+1, "")
	put.Object.Meta.User = []Pair{{"large", strings.Repeat("x", 60_000)}}
	w.mustOK(w.cmd(fmt.Sprint("large", n), put))
}

func (w *world) backlogItems() []BacklogItem {
	return w.ask(w.firstKey(), AskBacklogs{All: true}).Backlogs.Items
}

func TestAllBacklogsTogetherStayWithinTheSpareSpaceAndWarnFirst(t *testing.T) {
	const spare, feeds = 24 << 20, 8
	var subscribers []Subscriber
	for slot := range uint8(feeds) {
		subscribers = append(subscribers, subscriber(slot))
	}
	w := subscribedWorld(t, BucketRow{}, subscribers...)
	var used int64
	var warnings int
	for i := 0; w.backlog().Dropped == 0; i++ {
		w.Spare = spare - used
		require.Positive(t, w.Spare)
		w.putLarge(i)
		it := w.backlogItems()[0]
		used = feeds * it.Backlog.Bytes
		if it.LacksSpace && it.Backlog.Bytes >= it.SpaceBound/4 {
			warnings++
		}
	}
	require.Greater(t, warnings, 10)
}

func TestDeletesOnAFullDiskCostAWorkingSubscriberNothing(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0))
	w.Spare, w.IsFull = -1, true
	long := strings.Repeat("k", 1000)
	for i := range 1500 {
		w.mustOK(w.cmd(fmt.Sprint(long, i), inline(i+1, "")))
		w.edit(EditRemove, w.ask(w.firstKey(), AskChangeList{After: ChangeID{Key: fmt.Sprint(long, i)}, OneKey: true}).Changes.Changes...)
		w.mustOK(w.cmd(fmt.Sprint(long, i), &DeleteObject{}))
	}
	w.mustOK(w.cmd("new", inline(2000, "")))
	it := w.backlogItems()[0]
	require.Greater(t, it.Backlog.Bytes, int64(1<<20))
	require.Less(t, it.Backlog.Bytes, it.SpaceBound)
	require.Zero(t, it.Backlog.Dropped)
}

func TestAWaitingFeedWarnsLongBeforeItLosesItsRoom(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0))
	w.putLarge(0)
	w.Spare = -1
	w.putLarge(1)
	require.False(t, w.backlogItems()[0].LacksSpace)
	w.WallMs += 61_000
	require.True(t, w.backlogItems()[0].LacksSpace)
	w.WallMs += 25 * 60_000
	w.putLarge(2)
	require.Zero(t, w.backlog().Dropped)
	w.WallMs += 5 * 60_000
	w.putLarge(3)
	require.EqualValues(t, 1, w.backlog().Dropped)
}

func TestADeletedBucketIsReportedOnlyWithABacklog(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0), subscriber(1))
	w.putKeys(1)
	w.mustOK(w.cmd("k00000", &DeleteObject{}))
	w.mustOK(w.cmd("", &SetBucket{Row: BucketRow{Generation: 2, Closed: true, Subscribers: []Subscriber{subscriber(0), subscriber(1)}}}))
	require.Len(t, w.backlogItems(), 2)
	w.edit(EditRemove, w.changes(0, false)...)
	require.Len(t, w.backlogItems(), 1)
}
