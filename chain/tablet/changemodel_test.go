package tablet_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
)

// changeModel checks that the change rows of a tablet equal its committed writes, and that a reader gets them in order. Entries may stay
// pending or be lost, and the tablet splits. The model then goes on with one half.
type changeModel struct {
	*world
	t   *testing.T
	rng *rand.Rand
	// ledgers has the committed state, and then one for each pending entry.
	ledgers []ledger
	bound   int64

	cursor ChangeCursor
	// got has the rows that the reader has received, and that are still pending.
	got map[ChangeID]bool
}

type ledger struct {
	rows    map[ChangeID]ledgerRow
	dropped int64
}

type ledgerRow struct {
	kind             ChangeKind
	isAside, wasSent bool
}

func (l ledger) pending() (n int64) {
	for _, r := range l.rows {
		if !r.isAside {
			n++
		}
	}
	return n
}

var changeKeys = []string{"a", "a\x00", "b", "c", "d", "e", "f"}

func TestChangeRowsEqualCommittedWrites(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := subscriber(0)
			s.MaxRows = []int64{10, 1000}[seed%2]
			w := subscribedWorld(t, BucketRow{Versioning: Versioning(seed % 3)}, s)
			m := &changeModel{
				world: w, t: t, rng: rand.New(rand.NewPCG(seed, 0)), bound: s.MaxRows,
				ledgers: []ledger{{rows: map[ChangeID]ledgerRow{}}}, got: map[ChangeID]bool{},
			}
			for range 150 {
				steps := []func(){m.write, m.write, m.write, m.write, m.write, m.editSome, m.read, m.read, m.commit, m.commit, m.disturb}
				steps[m.rng.IntN(len(steps))]()
			}
			m.commitSome(len(m.ledgers) - 1)
			for m.readPage() {
			}
			require.EqualValues(t, m.ledgers[0].pending(), len(m.got))
		})
	}
}

func (m *changeModel) someKey() string {
	for {
		if key := changeKeys[m.rng.IntN(len(changeKeys))]; m.Tablet.Contains(chain.OwnerKey(bucket, key)) {
			return key
		}
	}
}

// run proposes a command, and sometimes repeats it. It returns the ledger to change and the first sequencer, if there is an entry.
func (m *changeModel) run(key string, a Action) (ans Answer, next *ledger, sequencer func(int) Sequencer) {
	m.WallMs += m.rng.Int64N(5) - 1
	c := m.cmd(key, a)
	ans, v := m.propose(c)
	require.False(m.t, ans.Status.Refused(), "%s: %s", ans.Status, ans.Detail)
	if v.Entry == nil {
		return ans, nil, nil
	}
	c.Repeat = true
	_, again := m.propose(c)
	require.Nil(m.t, again.Entry)
	last := m.ledgers[len(m.ledgers)-1]
	m.ledgers = append(m.ledgers, ledger{maps.Clone(last.rows), last.dropped})
	return ans, &m.ledgers[len(m.ledgers)-1], func(i int) Sequencer { return NewSequencer(v.Entry.Time, v.Entry.Rev, uint16(i)) }
}

func (m *changeModel) write() {
	key := m.someKey()
	put := inline(m.ops, "x")
	put.If.IfAbsent = m.rng.IntN(3) == 0
	deletes := &DeleteMany{Keys: []DeleteKey{{Key: key}, {Key: m.someKey(), Version: NullVersion}, {Key: m.someKey()}}}
	action := []Action{put, put, deletes, &UpdateObject{SetTags: true}}[m.rng.IntN(4)]
	ans, next, sequencer := m.run(key, action)
	n := 0
	record := func(key string, kind ChangeKind) {
		if next.pending() < m.bound {
			next.rows[ChangeID{key, sequencer(n)}] = ledgerRow{kind: kind}
		} else {
			next.dropped++
		}
		n++
	}
	switch {
	case ans.Status != StatusOK:
	case action == put:
		record(key, ChangePut)
	case action != deletes:
		record(key, ChangeDeleteTags)
	}
	for i, k := range ans.Keys {
		if d := deletes.Keys[i]; k.Marker && d.Version == "" {
			record(d.Key, ChangeMarker)
		} else if k.Existed {
			record(d.Key, ChangeDelete)
		}
	}
}

func sortedIDs[V any](m map[ChangeID]V) []ChangeID {
	return slices.SortedFunc(maps.Keys(m), func(a, b ChangeID) int { return a.Sequencer.Compare(b.Sequencer) })
}

// editSome edits committed rows, and reports the reader's progress as a pump would.
func (m *changeModel) editSome() {
	a := &EditChanges{Subscriber: subscriber(0).ID, Progress: Progress{Seen: m.cursor.Seen, Oldest: m.cursor.Seen}}
	for _, id := range sortedIDs(m.ledgers[0].rows) {
		if m.got[id] {
			a.Progress.Oldest = min(a.Progress.Oldest, id.Sequencer.Time())
		}
		if m.rng.IntN(2) == 0 {
			a.Edits = append(a.Edits, Edit{ChangeID: id, Verb: []EditVerb{EditRemove, EditRemove, EditSetAside, EditResend, EditDiscard}[m.rng.IntN(5)]})
		}
	}
	_, next, _ := m.run(m.firstKey(), a)
	if next == nil {
		return
	}
	for _, e := range a.Edits {
		switch r, exists := next.rows[e.ChangeID]; {
		case !exists:
		case e.Verb == EditRemove, e.Verb == EditDiscard && r.isAside:
			delete(next.rows, e.ChangeID)
		case e.Verb == EditSetAside && !r.isAside && int64(len(next.rows))-next.pending() >= m.bound:
			delete(next.rows, e.ChangeID)
			next.dropped++
		case e.Verb == EditSetAside:
			next.rows[e.ChangeID] = ledgerRow{kind: r.kind, isAside: true}
		case e.Verb == EditResend && r.isAside:
			next.rows[e.ChangeID] = ledgerRow{kind: r.kind, wasSent: true}
		}
	}
}

func (m *changeModel) read() { m.readPage() }

func (m *changeModel) readPage() (more bool) {
	res := m.ask(m.firstKey(), AskChanges{Cursor: m.cursor, Max: 1 + m.rng.IntN(3)}).Changes
	m.cursor = res.Cursor
	rows := m.ledgers[0].rows
	for _, c := range res.Changes {
		require.Contains(m.t, rows, c.ChangeID)
		for id, r := range rows {
			if id.Key == c.Key && id.Sequencer.Compare(c.Sequencer) < 0 && !r.isAside && !r.wasSent && !rows[c.ChangeID].wasSent {
				require.True(m.t, m.got[id], "%v has passed %v", c.ChangeID, id)
			}
		}
		m.got[c.ChangeID] = true
	}
	for id, r := range rows {
		if id.Sequencer.Time() < m.cursor.Seen && !r.isAside && !r.wasSent {
			require.True(m.t, m.got[id], "%v is before the time that the cursor has seen", id)
		}
	}
	return res.More
}

func (m *changeModel) commit() { m.commitSome(m.rng.IntN(len(m.ledgers))) }

func (m *changeModel) commitSome(n int) {
	require.NoError(m.t, m.Commit(m.Applied.Seq+uint64(n)))
	for _, l := range m.ledgers[:n+1] {
		maps.DeleteFunc(m.got, func(id ChangeID, _ bool) bool { return l.rows[id].kind == 0 || l.rows[id].isAside })
	}
	m.ledgers = m.ledgers[n:]
	m.check()
}

func (m *changeModel) check() {
	want, got := map[ChangeID]ledgerRow{}, map[ChangeID]ledgerRow{}
	for id, r := range m.ledgers[0].rows {
		want[id] = ledgerRow{kind: r.kind, isAside: r.isAside}
	}
	for _, c := range append(m.changes(0, false), m.changes(0, true)...) {
		got[c.ChangeID] = ledgerRow{kind: c.Kind, isAside: c.AsideAt != 0}
	}
	require.Equal(m.t, want, got)
	require.Empty(m.t, m.defects())
	if item := m.ask(m.firstKey(), AskBacklogs{}).Backlogs.Items[0]; !item.IsPartial {
		require.Equal(m.t, m.ledgers[0].pending(), item.Backlog.Rows)
		require.Equal(m.t, m.ledgers[0].dropped, item.Backlog.Dropped)
	}
}

// disturb loses entries and the journal, or splits the tablet.
func (m *changeModel) disturb() {
	at := chain.OwnerKey(bucket, m.someKey())
	if m.rng.IntN(4) > 0 || !m.Tablet.CanSplitAt(at) || string(at[len(bucket):]) == changeKeys[0] {
		keep := m.rng.IntN(len(m.ledgers))
		require.NoError(m.t, m.Lose(m.Applied.Seq+uint64(keep)))
		m.ledgers = m.ledgers[:keep+1]
		return
	}
	m.commitSome(len(m.ledgers) - 1)
	left, right, err := m.Split(at, m.Tablet.ID+1)
	require.NoError(m.t, err)
	m.Replica = left
	if m.rng.IntN(2) == 0 {
		m.Replica, m.ledgers[0].dropped = right, 0
	}
	if m.bound > 10 { // a bound is exact only if one command counts all rows
		m.CountRows = 2
		require.NoError(m.t, m.Restart())
	}
	maps.DeleteFunc(m.ledgers[0].rows, func(id ChangeID, _ ledgerRow) bool { return !m.Tablet.Contains(chain.OwnerKey(bucket, id.Key)) })
	m.commitSome(0)
}
