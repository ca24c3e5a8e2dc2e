package tablet_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
	"catena/chain/tablet/tablettest"
)

const kindBacklog, kindChange = 0x63, 0x80

func subscriber(slot uint8) Subscriber {
	return Subscriber{ID: 100 + uint64(slot), Slot: slot, Name: fmt.Sprint("target ", slot), Filters: []Filter{{ID: "all", Kinds: AllChanges}}}
}

func replica(slot uint8) Subscriber {
	s := subscriber(slot)
	s.IsReplica = true
	return s
}

// subscribedWorld returns a tablet whose bucket has a row of generation 1 with subscribers.
func subscribedWorld(t testing.TB, row BucketRow, subscribers ...Subscriber) *world {
	w := &world{t: t, Replica: tablettest.NewReplica(whole, t0)}
	row.Generation, row.Subscribers = 1, subscribers
	w.mustOK(w.cmd("", &SetBucket{Row: row}))
	return w
}

func (w *world) firstKey() string {
	key, _ := w.Tablet.FirstKeyOf(bucket)
	return key
}

// changes returns all pending rows of a slot, or those that are set aside.
func (w *world) changes(slot uint8, aside bool) (all []Change) {
	for a := (AskChangeList{Slot: slot, Aside: aside, Max: MaxPage}); ; {
		res := w.ask(w.firstKey(), a).Changes
		all, a.After = append(all, res.Changes...), res.Next
		if !res.More {
			return all
		}
	}
}

// backlog returns the backlog of the first subscriber, once it is counted.
func (w *world) backlog() Backlog {
	for {
		item := w.ask(w.firstKey(), AskBacklogs{}).Backlogs.Items[0]
		if !item.IsPartial {
			return item.Backlog
		}
		w.edit(EditRemove)
	}
}

// edit applies a verb to rows of the first slot.
func (w *world) edit(verb EditVerb, changes ...Change) {
	a := &EditChanges{Subscriber: subscriber(0).ID}
	for _, c := range changes {
		a.Edits = append(a.Edits, Edit{ChangeID: c.ChangeID, Verb: verb, Reason: "refused"})
	}
	w.mustOK(w.cmd(w.firstKey(), a))
}

func kindsOf(changes []Change) string {
	var names []string
	for _, c := range changes {
		names = append(names, c.Kind.String())
	}
	return strings.Join(names, " ")
}

func (w *world) putKeys(n int) {
	for i := range n {
		w.mustOK(w.cmd(fmt.Sprintf("k%05d", i), inline(i+1, "")))
	}
}

func TestABucketWithoutSubscribersRecordsNothing(t *testing.T) {
	w := newWorld(t)
	_, v := w.propose(w.cmd("k", inline(1, "x")))
	require.Zero(t, NeededFeature(v.Entry.Body))
}

func TestEachKindOfWriteIsRecorded(t *testing.T) {
	w := subscribedWorld(t, BucketRow{Versioning: VersioningEnabled, Lock: BucketLock{Enabled: true}}, subscriber(0), replica(1))
	put := inline(1, "x")
	put.Object.Meta = Meta{Headers: []Pair{{"Content-Type", "a/b"}}, User: []Pair{{"u", "v"}}}
	c := w.cmd("k", put)
	c.Origin = &Origin{Kind: ChangePost, Principal: "me"}
	first := w.mustOK(c)
	w.upload("k", 2)
	w.mustOK(w.cmd("k", part(2, 1, 3, 0)))
	for _, a := range []Action{
		complete(2, 5, 1, 3), complete(2, 5, 1, 3), &UpdateObject{SetTags: true, Tags: []Pair{{"t", "v"}}}, &UpdateObject{SetTags: true},
		&UpdateObject{Retention: &Retention{}}, &UpdateObject{Hold: HoldOff}, &UpdateObject{ACL: "acl"},
		&SetCode{Code: chain.DefaultCode}, &DeleteObject{}, &DeleteObject{Version: first.VersionID}, &DeleteObject{Version: first.VersionID},
	} {
		w.mustOK(w.cmd("k", a))
	}
	events, marks := w.changes(0, false), w.changes(1, false)
	require.Equal(t, "post complete put-tags delete-tags retention legal-hold acl marker delete", kindsOf(events))
	require.Equal(t, kindsOf(events), kindsOf(marks))
	want := Change{
		ChangeID: ChangeID{"k", NewSequencer(t0, first.Rev, 0)}, Subscriber: 101, Kind: ChangePost, Time: t0, Rule: "all",
		VersionID: first.VersionID, Size: 1, ETag: etag(1), Modified: t0, IsVersioned: true,
	}
	require.Equal(t, want, marks[0])
	want.Subscriber, want.Headers, want.User, want.Origin = 100, put.Object.Meta.Headers, put.Object.Meta.User, *c.Origin
	require.Equal(t, want, events[0])
	require.Equal(t, first.VersionID, events[8].VersionID)
	require.Empty(t, w.defects())
}

func TestOnlyReplicasGetImports(t *testing.T) {
	w := subscribedWorld(t, BucketRow{Migration: Migration{State: MigrationRunning, Run: 9}}, subscriber(0), replica(1))
	for _, a := range []Action{inline(1, "x"), inline(1, "x"), &UpdateObject{Version: NullVersion, MakeNewest: true}, &DeleteObject{Version: NullVersion}} {
		c := w.cmd("k", a)
		c.Run = 9
		w.do(c)
	}
	require.Empty(t, w.changes(0, false))
	require.Equal(t, "put reorder delete", kindsOf(w.changes(1, false)))
	require.True(t, w.changes(1, false)[0].IsImport)
}

func TestOnlyReplicasLearnOfAnEncryption(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0), replica(1))
	w.mustOK(w.cmd("k", chunked(1, 2)))
	w.mustOK(w.encryption(2, w.object("k").Size))
	require.Equal(t, "put", kindsOf(w.changes(0, false)))
	require.Equal(t, "put marked", kindsOf(w.changes(1, false)))
}

func TestALargeDeleteWithAllSubscribersTakesSeveralEntries(t *testing.T) {
	var all []Subscriber
	for slot := range uint8(MaxSubscribers) {
		all = append(all, subscriber(slot))
	}
	w := subscribedWorld(t, BucketRow{Versioning: VersioningEnabled}, all...)
	var left []DeleteKey
	for i := range 300 {
		left = append(left, DeleteKey{Key: fmt.Sprint(i)})
	}
	entries := 0
	for ; len(left) > 0; entries++ {
		for _, k := range w.mustOK(w.cmd(left[0].Key, &DeleteMany{Keys: left})).Keys {
			if k.Status == StatusOK {
				left = left[1:]
			}
		}
	}
	require.Equal(t, 2, entries)
	require.Equal(t, 300, w.rows(kindChange+MaxSubscribers-1))
}

func TestChangesPastTheBoundAreCounted(t *testing.T) {
	s, r := subscriber(0), replica(1)
	s.MaxRows, r.MaxRows = 3, 3
	w := subscribedWorld(t, BucketRow{}, s, r)
	w.putKeys(5)
	for i := range 5 {
		w.mustOK(w.cmd(fmt.Sprintf("k%05d", i), &DeleteObject{}))
	}
	require.Equal(t, "put put put", kindsOf(w.changes(0, false)))
	require.Equal(t, "put delete put delete put delete", kindsOf(w.changes(1, false)))
	require.EqualValues(t, 7, w.backlog().Dropped)

	w.edit(EditRemove, w.changes(0, false)...)
	require.Equal(t, Backlog{Dropped: 7, DroppedSince: t0}, w.backlog())
	w.mustOK(w.cmd("", &EditChanges{Subscriber: s.ID, Acknowledged: 6}))
	require.Equal(t, Backlog{Dropped: 7, Acknowledged: 6, DroppedSince: t0}, w.backlog())
	w.mustOK(w.cmd("", &EditChanges{Subscriber: s.ID, Acknowledged: 7}))
	require.Equal(t, Backlog{Dropped: 7, Acknowledged: 7}, w.backlog())
}

func TestAFullStoreDropsOnlyForAStalledSubscriber(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0))
	for i := range 30 {
		put := inline(i+1, "")
		put.Object.Meta.User = []Pair{{"large", strings.Repeat("x", 60_000)}}
		w.mustOK(w.cmd(fmt.Sprint(i), put))
	}
	w.IsFull, w.Spare = true, -1
	w.mustOK(w.cmd("0", &DeleteObject{}))
	require.Zero(t, w.backlog().Dropped)
	w.WallMs += 31 * 60_000
	require.True(t, w.mustOK(w.cmd("1", &DeleteObject{})).Existed)
	require.EqualValues(t, 1, w.backlog().Dropped)
	w.edit(EditRemove, w.changes(0, false)[0])
	w.mustOK(w.cmd("2", &DeleteObject{}))
	require.EqualValues(t, 1, w.backlog().Dropped)
	require.False(t, (&Command{Action: &EditChanges{}}).Creates())
}

func TestRowsThatAreSetAsideHaveABoundOfTheirOwn(t *testing.T) {
	s := subscriber(0)
	s.MaxRows = 3
	w := subscribedWorld(t, BucketRow{}, s)
	for range 2 {
		w.putKeys(3)
		require.Len(t, w.changes(0, false), 3)
		w.edit(EditSetAside, w.changes(0, false)...)
	}
	b := w.backlog()
	require.Positive(t, b.AsideBytes)
	require.Equal(t, Backlog{Aside: 3, AsideBytes: b.AsideBytes, AsideSince: t0, Dropped: 3, DroppedSince: t0}, b)
}

func TestExpiryWaitsForReplicas(t *testing.T) {
	r := replica(0)
	r.MaxRows = 2
	w := subscribedWorld(t, BucketRow{}, r, subscriber(1))
	expire := func(key string) Status {
		o := w.ask(key, AskObject{}).Object.Object
		d := DeleteKey{Key: key, Expiry: &Expiry{Rev: o.Rev, Role: RoleCurrent}}
		return w.mustOK(w.cmd(key, &DeleteMany{Keys: []DeleteKey{d}})).Keys[0].Status
	}
	state := func(key string) Replication { return w.ask(key, AskObject{}).Object.Replication }
	w.putKeys(2)
	rows := w.changes(0, false)
	require.Equal(t, Uncopied, expire("k00000"))
	require.Equal(t, ReplicationPending, state("k00000"))
	w.edit(EditSetAside, rows[0])
	require.Equal(t, Uncopied, expire("k00000"))
	require.Equal(t, ReplicationFailed, state("k00000"))
	w.edit(EditRemove, rows[1])
	require.Equal(t, ReplicationCompleted, state("k00001"))
	require.Equal(t, StatusOK, expire("k00001"))
	require.Equal(t, "expire", kindsOf(w.changes(0, false)))

	w.mustOK(w.cmd("fills the bound", inline(7, "")))
	w.mustOK(w.cmd("dropped", inline(8, "")))
	require.Equal(t, Uncopied, expire("dropped"))
	require.Equal(t, ReplicationPending, state("dropped"))
}

func TestAnUncoveredVersionIsPending(t *testing.T) {
	w := subscribedWorld(t, BucketRow{Versioning: VersioningEnabled}, replica(0))
	w.mustOK(w.cmd("k", inline(1, "old")))
	newest := w.mustOK(w.cmd("k", inline(2, "new")))
	w.edit(EditRemove, w.changes(0, false)...)
	w.mustOK(w.cmd("k", &DeleteObject{Version: newest.VersionID}))
	require.Equal(t, ReplicationPending, w.ask("k", AskObject{}).Object.Replication)
}

func TestAnIncompleteReplicaHasOnlyPendingVersions(t *testing.T) {
	r := replica(0)
	r.IsIncomplete, r.Filters[0].Prefix = true, "k"
	w := subscribedWorld(t, BucketRow{}, r)
	w.putKeys(1)
	w.mustOK(w.cmd("other", inline(9, "")))
	w.edit(EditRemove, w.changes(0, false)...)
	require.Equal(t, ReplicationPending, w.ask("k00000", AskObject{}).Object.Replication)
	require.Equal(t, NotReplicated, w.ask("other", AskObject{}).Object.Replication)
}

func TestAKeyIsMarkedOnce(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, replica(0))
	w.putKeys(1)
	mark := func(key string) Change { return Change{ChangeID: ChangeID{Key: key}} }
	w.edit(EditMark, mark("k00000"), mark("new"), mark("new"))
	w.edit(EditMark, mark("new"))
	require.Equal(t, "put marked", kindsOf(w.changes(0, false)))
	gone := &EditChanges{Subscriber: 1, Edits: []Edit{{ChangeID: ChangeID{Key: "x"}, Verb: EditMark}}}
	require.Equal(t, NotFound, w.mustOK(w.cmd("", gone)).Keys[0].Status)
}

func TestOnlyTheRowsOfFormerSubscribersAreStale(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0), subscriber(1))
	w.putKeys(1)
	w.mustOK(w.cmd("k00000", &DeleteObject{}))
	since := w.ask("", AskActivity{}).Activity.At
	next := subscriber(1)
	next.ID++
	w.mustOK(w.cmd("", &SetBucket{Row: BucketRow{Generation: 2, Closed: true, Subscribers: []Subscriber{subscriber(0), next}}}))
	require.Equal(t, []ActiveSlot{{BucketSlot{bucket, 0}, true}, {BucketSlot{bucket, 1}, true}}, w.ask("", AskActivity{Since: since}).Activity.Slots)
	kept, replaced := w.ask("", AskChanges{Max: 9}).Changes, w.ask("", AskChanges{Slot: 1, Max: 9}).Changes
	require.True(t, kept.Feed.IsDeleted)
	require.Equal(t, "put delete", kindsOf(kept.Changes))
	require.Empty(t, kept.Stale)
	require.Empty(t, replaced.Changes)
	require.Len(t, replaced.Stale, 2)
}

func TestSequencersGrowAfterATabletHasGoneBack(t *testing.T) {
	w := subscribedWorld(t, BucketRow{}, subscriber(0))
	older := &world{t: t, ops: 100, Replica: &tablettest.Replica{Tablet: w.Tablet, Rows: w.Rows.Clone(), Applied: w.Applied, WallMs: t0 + 1}}
	require.NoError(t, older.Restart())
	for i := range 3 {
		w.mustOK(w.cmd("k", inline(i+1, "")))
	}
	older.mustOK(older.cmd("k", inline(9, "")))
	require.Greater(t, older.changes(0, false)[0].Sequencer.String(), w.changes(0, false)[2].Sequencer.String())
}

// scanCounter counts the scans of a query.
type scanCounter struct {
	Reader
	scans int
}

func (r *scanCounter) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	r.scans++
	return r.Reader.Scan(from, to, fn)
}

// journaled runs commands and queries with a journal of its own.
type journaled struct {
	*world
	journal Journal
	cursor  ChangeCursor
}

func (j *journaled) put(key string) {
	_, v := j.propose(j.cmd(key, inline(j.ops, "")))
	rows, err := DecodeRows(v.Entry.Body)
	require.NoError(j.t, err)
	j.journal.Add(v.Entry.Rev, &rows)
	require.NoError(j.t, j.Commit(j.Last()))
}

// read returns the number of rows that the cursor finds in a range, and of the scans that it needs.
func (j *journaled) read(keys chain.Tablet) (rows, scans int) {
	r := &scanCounter{Reader: j.Rows}
	v := View{Tablet: keys, Applied: j.Applied, WithJournal: func(use func(*Journal)) { use(&j.journal) }}
	for more := true; more; {
		res, err := Run(&Query{Tablet: whole.ID, Generation: 1, Bucket: bucket, Ask: AskChanges{Cursor: j.cursor, Max: MaxPage}}, v, r)
		require.NoError(j.t, err)
		j.cursor, more = res.Changes.Cursor, res.Changes.More
		rows += len(res.Changes.Changes)
	}
	return rows, r.scans
}

func TestAReaderScansOnlyAfterTheJournalHasOverflowed(t *testing.T) {
	j := &journaled{world: subscribedWorld(t, BucketRow{}, subscriber(0))}
	j.read(whole)
	j.put("a")
	rows, scans := j.read(whole)
	require.Equal(t, [2]int{1, 0}, [2]int{rows, scans})
	const many = 2100
	for i := range many {
		j.put(fmt.Sprintf("%01000d", i))
	}
	rows, scans = j.read(whole)
	require.Equal(t, many+1, rows)
	require.NotZero(t, scans)
}

// A tail learns of a split before it has applied the entries that precede it.
func TestAReaderGetsNoRowsThatASplitHasPassedOn(t *testing.T) {
	j := &journaled{world: subscribedWorld(t, BucketRow{}, subscriber(0))}
	parent := whole
	parent.End, parent.Generation = chain.OwnerKey(bucket, "m"), whole.Generation+1
	j.read(parent)
	j.put("a")
	j.put("z")
	rows, _ := j.read(parent)
	require.Equal(t, 1, rows)
}

func TestSalvageKeepsChangesAndDrops(t *testing.T) {
	s := subscriber(0)
	s.MaxRows = 3
	w := subscribedWorld(t, BucketRow{}, s)
	w.putKeys(4)
	w.Rows.Delete(w.rowOf(kindChange, "k00001"))
	require.Equal(t, []DefectKind{WrongUsage}, w.defects())
	w.salvage(false, func(row []byte) bool { return row[0] != kindChange && row[0] != kindBacklog })
	require.NoError(t, w.Restart())
	b := w.backlog()
	require.Equal(t, [2]int64{2, 1}, [2]int64{b.Rows, b.Dropped})
}
