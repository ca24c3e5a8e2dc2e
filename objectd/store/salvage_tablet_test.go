package store

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
	"catena/objectd/vfs"
)

var plainBucket, versionedBucket = chain.BucketID{1}, chain.BucketID{2}

// loggedTablet is a real tablet that writes its entries to the replica ix. Version n has the ETag "etag-n;" and the content chunkBytes(n).
type loggedTablet struct {
	*tablettest.Replica
	t   *testing.T
	mem *vfs.Mem
	s   *Store
	// log has the entries that no truncation has discarded. epoch is that of the next one.
	log           []*index.Entry
	epoch         uint64
	ops, versions int
}

const versionSize = 300

func newLoggedTablet(t *testing.T, begin func(*testing.T) (*vfs.Mem, *Store)) *loggedTablet {
	w := &loggedTablet{Replica: tablettest.NewReplica(chain.Tablet{ID: 1, Chain: 1, Generation: 1}, 1e12), t: t, epoch: 1}
	w.mem, w.s = begin(t)
	w.addBucket("plain", tablet.Record{ID: plainBucket})
	w.addBucket("versioned", tablet.Record{ID: versionedBucket, Versioning: tablet.VersioningEnabled})
	return w
}

func (w *loggedTablet) addBucket(name string, r tablet.Record) {
	r.Generation, r.State = 1, tablet.RecordActive
	w.propose(chain.BucketID{}, tablet.BucketRecordPrefix+name, &tablet.SetRecord{New: &r})
	w.propose(r.ID, "", &tablet.SetBucket{Row: r.Row()})
	w.commit()
}

func (w *loggedTablet) propose(bucket chain.BucketID, key string, a tablet.Action) tablet.Answer {
	w.ops++
	w.WallMs += 10_000 // so op rows expire
	last := &index.Entry{}
	if len(w.log) > 0 {
		last = w.log[len(w.log)-1]
	}
	now := last.Time
	v, err := w.Propose(tablet.Command{
		Op: chain.OpID{8: byte(w.ops), byte(w.ops >> 8)}, ObservedTime: now, Stamp: now, Tablet: 1, Generation: 1, Bucket: bucket, BucketGen: 1, Key: key, Action: a,
	})
	require.NoError(w.t, err)
	answer := v.Answer.(tablet.Answer)
	require.Equal(w.t, tablet.StatusOK, answer.Status, answer.Detail)
	if v.Entry == nil {
		return answer
	}
	rows, err := tablet.DecodeRows(v.Entry.Body)
	require.NoError(w.t, err)
	e := entryOf(v.Entry.Seq, rows, v.Entry.Payload)
	e.Epoch.N, e.PrevEpoch, e.Time = w.epoch, last.Epoch, v.Entry.Time
	w.log = append(w.log, e)
	require.NoError(w.t, appendAll(w.s, Entry(ix, e)))
	return answer
}

func isChunked(version int) bool { return version%4 == 0 }

// put proposes the next version, and returns its id.
func (w *loggedTablet) put(bucket chain.BucketID, key string) string {
	w.versions++
	n := w.versions
	a := &tablet.PutObject{Object: tablet.Object{Size: versionSize, ETag: fmt.Sprintf("etag-%d;", n), VersionID: tablet.NullVersion}}
	if isChunked(n) {
		require.NoError(w.t, writeChunk(w.s, dt, n, versionSize))
		a.Object.Layout = tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: dt.Chain, Chunk: chunkID(n), Length: versionSize}}}
	} else {
		a.Object.Layout, a.Bytes = *inlineLayout(n), chunkBytes(n, versionSize)
	}
	return w.propose(bucket, key, a).VersionID
}

func inlineLayout(n int) *tablet.Layout {
	return &tablet.Layout{Kind: tablet.LayoutInline, Blob: chain.BlobID{1, byte(n), byte(n >> 8)}}
}

func (w *loggedTablet) commit() {
	for _, e := range w.log[w.Applied.Seq:] {
		require.NoError(w.t, applyOne(w.s, ix, e, after(e), mustRows(w.t, e)))
	}
	require.NoError(w.t, w.Commit(w.Last()))
}

// truncate discards the pending entries, as a new head may.
func (w *loggedTablet) truncate() {
	seq := w.Applied.Seq
	require.NoError(w.t, w.Lose(seq))
	require.NoError(w.t, appendAll(w.s, Truncate(ix, seq, seq+1)))
	w.log, w.epoch = w.log[:seq], w.epoch+1
}

func (w *loggedTablet) flush() {
	w.commit()
	require.NoError(w.t, w.s.maintenance.round(duty{flush: true}))
}

var etagPattern = regexp.MustCompile(`etag-\d+;`)

// versionIn returns the number of the version in a row, or 0.
func versionIn(row, value []byte) (n int) {
	if tablet.VersionOwner(row) != nil {
		_, _ = fmt.Sscanf(string(etagPattern.Find(value)), "etag-%d;", &n)
	}
	return n
}

// versionRows maps the numbers of versions to their row keys.
func versionRows(rows map[string]string) map[int]string {
	found := map[int]string{}
	for row, value := range rows {
		found[versionIn([]byte(row), []byte(value))] = row
	}
	delete(found, 0)
	return found
}

// The lost entry has moved version 1 out of the current row, and a later one overwrites or deletes that row.
func TestSalvageRestoresAVersionWhoseMoveIsLost(t *testing.T) {
	for _, want := range [][]int{{1, 3}, {1}} {
		w := newLoggedTablet(t, beginWithoutCompaction)
		w.put(versionedBucket, "k")
		w.flush()
		w.put(versionedBucket, "k")
		lost := w.Last()
		if len(want) == 2 {
			w.put(versionedBucket, "k")
		} else {
			w.propose(versionedBucket, "k", &tablet.DeleteObject{})
		}
		for _, mem := range crashAndLose(t, w.mem, w.s, func(r *Record) bool { return r.entry() != nil && r.entry().Seq == lost }) {
			report, err := salvageWith(KeepUncertain, mem)
			require.NoError(t, err)
			require.Contains(t, uncertainKeys(report), "k")
			rows := salvagedRows(t, mem)
			require.ElementsMatch(t, want, slices.Collect(maps.Keys(versionRows(rows))), "the body of version 2 is lost")
			require.Equal(t, "payload:"+string(chunkBytes(1, versionSize)), rows[string(inlineLayout(1).BodyRowKey(versionedBucket, "k"))])
		}
	}
}

func TestSalvageListsEachKeyOfALostBucket(t *testing.T) {
	w := newLoggedTablet(t, beginWithoutCompaction)
	other := Key{Chain: 9, Incarnation: 1} // it loses nothing
	require.NoError(t, appendAll(w.s, CreateReplica(other, chain.KindIndex)))
	w.flush()
	lost := chain.BucketID{3}
	w.addBucket("victim", tablet.Record{ID: lost})
	w.put(lost, "a")
	w.put(plainBucket, "reachable")
	commit(t, w.s, other, entryOf(1, putRow(string(tablet.ObjectRowKey(lost, "b", 0, true)), "b"), nil))
	for _, mem := range crashAndLose(t, w.mem, w.s, entryWith("victim")) {
		report, err := salvageWith(ListUncertain, mem)
		require.ErrorIs(t, err, ErrUncertain)
		require.Equal(t, []string{"a", "b"}, keysWith(problemNoBucket, report))
	}
}

func TestUncertainSettingsNeedADecision(t *testing.T) {
	w := newLoggedTablet(t, beginWithoutCompaction)
	set := func(name, value string) {
		w.propose(chain.BucketID{}, "bucket/plain", &tablet.SetSetting{Bucket: plainBucket, Name: name, Value: []byte(value)})
	}
	set("policy", "revoked")
	w.propose(chain.BucketID{}, tablet.IdentitiesKey, &tablet.SetIdentities{
		Expect: tablet.NamedValue{Name: "head"}, Changes: []tablet.NamedValue{{Name: "user/a", Value: []byte("revoked")}},
	})
	w.flush()
	set("policy", "victim")
	set("tags", "certain")
	for _, mem := range crashAndLose(t, w.mem, w.s, entryWith("victim")) {
		report, err := salvageWith(ListUncertain, mem)
		require.ErrorIs(t, err, ErrUncertain)
		require.Equal(t, []string{"bucket/plain", "bucket/plain/policy", "bucket/versioned", "identities/user/a"}, uncertainKeys(report))
		for opts, revoked := range map[RebuildOptions]int{
			keepAll: 2, {Salvage: true, Uncertain: OmitUncertain}: 0, {Salvage: true, Uncertain: OmitUncertain, KeepSettings: true}: 2,
		} {
			mem := mem.CrashClone(100, 1)
			_, err := Rebuild(testConfig(mem), opts)
			require.NoError(t, err)
			rows := fmt.Append(nil, salvagedRows(t, mem))
			require.Equal(t, revoked, bytes.Count(rows, []byte("revoked")))
			require.Contains(t, string(rows), "certain")
			require.Contains(t, string(rows), "bucket/versioned")
		}
	}
}

func TestCheckNamesBucketAndKey(t *testing.T) {
	w := newLoggedTablet(t, beginWithoutCompaction)
	w.put(plainBucket, "k")
	w.flush()
	for _, mem := range crashAndLose(t, w.mem, w.s, isTruncation) {
		damagePayload(t, mem, chunkBytes(1, versionSize))
		report, err := Check(testConfig(mem))
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(report.Findings), `object "k" in bucket plain`)
	}
}

func TestSalvageNamesIdentitiesAndKeepsAccounts(t *testing.T) {
	w := newLoggedTablet(t, beginWithoutCompaction)
	w.propose(chain.BucketID{}, tablet.IdentitiesKey, &tablet.SetIdentities{Expect: tablet.NamedValue{Name: "seq"}, Changes: []tablet.NamedValue{
		{Name: "account/1/1", Value: []byte(`{"name":"tenant","keys":["revoked"]}`)},
		{Name: "log/1", Value: []byte("revoked")},
		{Name: "seq", Value: []byte("1")},
	}})
	w.flush()
	w.put(plainBucket, "victim")
	for _, mem := range crashAndLose(t, w.mem, w.s, entryWith("victim")) {
		report, err := salvageWith(OmitUncertain, mem)
		require.NoError(t, err)
		require.Equal(t, []string{"bucket/plain", "bucket/versioned", "identities/account/1/1"}, uncertainKeys(report))
		require.Equal(t, "tenant", report.Objects[2].Name)
		rows := fmt.Sprint(salvagedRows(t, mem))
		require.Contains(t, rows, "tenant")
		require.NotContains(t, rows, "revoked")
	}
}
