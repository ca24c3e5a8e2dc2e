package tablet_test

import (
	"crypto/md5"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	. "catena/chain/tablet"
)

// The bucket enters and leaves its migration at random, which a real one cannot. So imported and own versions mix in every order.
func TestRandomImportsAgainstLists(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := &versionMachine{w: newWorld(t), states: []*versionState{{keys: map[string][]modelVersion{}, generation: 1}}}
		rt.Repeat(map[string]func(*rapid.T){
			"migrate": m.migrate, "migrate again": m.migrate, "put": m.put, "delete": m.delete, "versioning": m.setVersioning, "hold": m.hold,
			"count": m.count, "commit": m.commit, "": m.check,
		})
		m.empty(rt)
	})
}

// migrate sends the commands of one run. Some of their entries may be lost.
func (m *versionMachine) migrate(rt *rapid.T) {
	m.setMigration(rt, MigrationRunning)
	began := len(m.states) - 1
	m.runNumber = 7
	key := rapid.SampledFrom(versionKeys[:2]).Draw(rt, "key")
	for range rapid.IntRange(1, 6).Draw(rt, "commands") {
		// The id from another Catena encodes the rev of a nearby entry, or even its own.
		rev := m.w.Last() + uint64(rapid.IntRange(-1, 2).Draw(rt, "rev"))
		id := rapid.SampledFrom([]string{m.someID(rt, key), fmt.Sprintf("%016x%016x", rev, 1), fmt.Sprint("foreign-", rev)}).Draw(rt, "id")
		rapid.SampledFrom([]func(*rapid.T, string, string){m.importVersion, m.importVersion, m.makeNewest, m.remove}).Draw(rt, "command")(rt, key, id)
	}
	keep := max(began, len(m.states)-1-rapid.IntRange(0, 1).Draw(rt, "lost"))
	require.NoError(rt, m.w.Lose(m.w.Applied.Seq+uint64(keep)))
	m.states, m.runNumber = m.states[:keep+1], 0
	m.setMigration(rt, MigrationFinished)
}

func (m *versionMachine) setMigration(rt *rapid.T, state MigrationState) {
	row := BucketRow{Generation: m.now().generation + 1, Versioning: m.now().versioning, Migration: Migration{State: state, Run: 7}}
	row.Lock.Enabled = row.Versioning == VersioningEnabled
	_, s := m.run(rt, "", &SetBucket{Row: row})
	s.generation = row.Generation
}

func (m *versionMachine) importVersion(rt *rapid.T, key, id string) {
	m.n++
	a := rapid.SampledFrom([]*PutObject{inline(m.n, "x"), chunked(m.n, 18), {Object: Object{DeleteMarker: true}}}).Draw(rt, "import")
	a.Object.VersionID, a.Object.Modified = id, int64(m.n)
	want := m.now().wantStatus(key, id)
	if m.now().versioning == Unversioned && (id != NullVersion || a.Object.DeleteMarker) {
		want = NoVersioning
	}
	ans, s := m.run(rt, key, a)
	if require.Equal(rt, want, ans.Status); want == StatusOK {
		s.add(key, modelVersion{ID: id, Size: a.Object.Size, Marker: a.Object.DeleteMarker})
		ans, _ = m.run(rt, key, a)
		require.Equal(rt, AlreadyImported, ans.Status)
	}
}

func (m *versionMachine) makeNewest(rt *rapid.T, key, id string) {
	ans, s := m.run(rt, key, &UpdateObject{Version: id, MakeNewest: true})
	i := slices.IndexFunc(s.keys[key], func(v modelVersion) bool { return v.ID == id })
	if require.Equal(rt, i < 0, ans.Status == NotFound); i >= 0 {
		s.add(key, s.keys[key][i])
	}
}

func (m *versionMachine) remove(rt *rapid.T, key, id string) {
	ans, s := m.run(rt, key, &DeleteObject{Version: id, Bypass: true})
	require.Equal(rt, StatusOK, ans.Status)
	s.without(key, id)
}

func TestTheHeadAdmitsOneWriter(t *testing.T) {
	const nobody, newest, older = 1, 7, 8
	adds := []Action{inline(1, "x"), &CreateUpload{ID: id(1)}, part(1, 1, 2, 0), complete(1, 5, 1, 2), &UpdateObject{SetTags: true}}
	removals := []Action{&Abort{Upload: id(1)}, &DeleteObject{Version: NullVersion}, &DeleteMany{Keys: []DeleteKey{{Key: "k", Version: NullVersion}}}}
	for migration, admitted := range map[Migration]struct{ adds, removes uint64 }{
		{}:                                       {0, 0},
		{State: MigrationStarting, Run: newest}:  {nobody, nobody},
		{State: MigrationRunning, Run: newest}:   {newest, newest},
		{State: MigrationFinished, Run: newest}:  {0, 0},
		{State: MigrationAbandoned, Run: newest}: {nobody, newest},
	} {
		w := newWorld(t)
		w.mustOK(w.cmd("", &SetBucket{Row: BucketRow{Generation: 2, Migration: migration}}))
		for _, run := range []uint64{0, newest, older} {
			for i, a := range slices.Concat(adds, removals) {
				c := w.cmd("k", a)
				c.BucketGen, c.Run = 2, run
				want := i < len(adds) && run == admitted.adds || i >= len(adds) && run == admitted.removes
				require.Equal(t, want, w.do(c).Status != WrongWriter, "%T of run %d in %+v", a, run, migration)
			}
		}
	}
}

func TestAnOpenBucketCannotBeAbandoned(t *testing.T) {
	migration := func(s MigrationState) Migration { return Migration{State: s, Run: uint64(s)} }
	for from, allowed := range map[MigrationState][]MigrationState{
		NoMigration: {MigrationStarting}, MigrationStarting: {NoMigration, MigrationRunning},
		MigrationRunning: {MigrationFinished, MigrationAbandoned}, MigrationFinished: nil, MigrationAbandoned: nil,
	} {
		for to := range MigrationAbandoned + 1 {
			w, old := newWorld(t), Record{ID: bucket, State: RecordActive, Generation: 1, Migration: migration(from)}
			w.mustOK(w.cmd("bucket/b", &SetRecord{New: &old}))
			next := Record{ID: bucket, State: RecordActive, Generation: 2, Migration: migration(to)}
			got := w.do(w.cmd("bucket/b", &SetRecord{Old: old.Version(), New: &next}))
			require.Equal(t, to == from || slices.Contains(allowed, to), got.Status == StatusOK, "from %d to %d", from, to)
		}
	}
}

func TestSalvageKeepsImportedVersions(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("", &SetBucket{Row: BucketRow{Generation: 2, Versioning: VersioningEnabled, Migration: Migration{State: MigrationRunning, Run: 7}}}))
	send := func(a Action) uint64 {
		c := w.cmd("k", a)
		c.BucketGen, c.Run = 2, 7
		return w.mustOK(c).Rev
	}
	send(&CreateUpload{ID: id(1)})
	p, done := part(1, 1, 2, 1), complete(1, 1<<20, 1, 2)
	// The salvage would give this id to the marker that replaces the lost version.
	done.Object.VersionID = fmt.Sprintf("%016x%016x", send(p)+2, 0)
	done.Object.Foreign.ContentETag = fmt.Sprintf("%x-1", md5.Sum(p.Part.MD5[:]))
	send(done)
	send(inline(3, "lost"))
	w.Rows.Delete(w.rowOf(kindCurrent, "k"))
	w.salvage(true, func(row []byte) bool { return row[0] != kindPart })
	r, err := w.Query(Query{Tablet: whole.ID, Generation: whole.Generation, Bucket: bucket, BucketGen: 2, Key: "k", Ask: AskObject{Version: done.Object.VersionID}})
	require.NoError(t, err)
	require.Equal(t, StatusOK, r.Status)
}
