package tablet_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	. "catena/chain/tablet"
)

// modelVersion is a version as a client sees it.
type modelVersion struct {
	ID           string
	Size         int64
	Marker, Held bool
}

// versionState has the versions of each key, newest first. Its slices are never changed in place.
type versionState struct {
	keys       map[string][]modelVersion
	versioning Versioning
	generation uint64
}

func (s *versionState) without(key, id string) {
	s.keys[key] = slices.DeleteFunc(slices.Clone(s.keys[key]), func(v modelVersion) bool { return v.ID == id })
}

func (s *versionState) add(key string, v modelVersion) {
	s.without(key, v.ID)
	s.keys[key] = slices.Insert(s.keys[key], 0, v)
}

// versionMachine runs random commands on a tablet and on lists of versions. Entries may stay pending or be lost.
type versionMachine struct {
	w *world
	// states has the committed state, and then one for each pending entry.
	states []*versionState
	n      int
	// runNumber is the Run of the commands.
	runNumber uint64
}

var versionKeys = []string{"a", "a\x00", "d/1", "d/2", "e"}

func TestRandomVersionsAgainstLists(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := &versionMachine{w: newWorld(t), states: []*versionState{{keys: map[string][]modelVersion{}, generation: 1}}}
		m.w.CountRows = 2
		require.NoError(rt, m.w.Restart())
		rt.Repeat(map[string]func(*rapid.T){
			"put": m.put, "put again": m.put, "delete": m.delete, "versioning": m.setVersioning, "hold": m.hold,
			"count": m.count, "commit": m.commit, "lose": m.lose, "": m.check,
		})
		m.empty(rt)
	})
}

func (m *versionMachine) now() *versionState { return m.states[len(m.states)-1] }

// run proposes an action. It returns the answer and the state to change, which is dropped if there is no entry.
func (m *versionMachine) run(rt *rapid.T, key string, a Action) (Answer, *versionState) {
	c := m.w.cmd(key, a)
	c.BucketGen, c.Run = m.now().generation, m.runNumber
	ans, v := m.w.propose(c)
	require.False(rt, ans.Status.Refused(), "%T: %s: %s", a, ans.Status, ans.Detail)
	next := *m.now()
	next.keys = maps.Clone(next.keys)
	if v.Entry != nil {
		m.states = append(m.states, &next)
	}
	return ans, &next
}

func (m *versionMachine) setVersioning(rt *rapid.T) {
	row := BucketRow{Generation: m.now().generation + 1, Versioning: rapid.SampledFrom([]Versioning{VersioningEnabled, VersioningSuspended}).Draw(rt, "state")}
	// A real bucket with object lock is never suspended. This one is, to show that the head does not rely on that.
	row.Lock.Enabled = row.Versioning == VersioningEnabled
	_, s := m.run(rt, "", &SetBucket{Row: row})
	s.generation, s.versioning = row.Generation, row.Versioning
}

// wantStatus returns the status of a command that removes the given version of a key.
func (s *versionState) wantStatus(key, id string) Status {
	if slices.ContainsFunc(s.keys[key], func(v modelVersion) bool { return v.ID == id && v.Held }) {
		return Locked
	}
	return StatusOK
}

// replaced returns the id of the version that a new one replaces.
func (s *versionState) replaced() string {
	if s.versioning == VersioningEnabled {
		return ""
	}
	return NullVersion
}

func (m *versionMachine) put(rt *rapid.T) {
	key := rapid.SampledFrom(versionKeys).Draw(rt, "key")
	m.n++
	a := rapid.SampledFrom([]*PutObject{inline(m.n, "x"), chunked(m.n, 2), chunked(m.n, 18)}).Draw(rt, "put")
	ans, s := m.run(rt, key, a)
	require.Equal(rt, s.wantStatus(key, s.replaced()), ans.Status)
	if ans.Status == StatusOK {
		require.Equal(rt, s.versioning != VersioningEnabled, ans.VersionID == NullVersion)
		s.add(key, modelVersion{ID: ans.VersionID, Size: a.Object.Size})
	}
}

// someID returns the id of a version of the key, or one that it may not have.
func (m *versionMachine) someID(rt *rapid.T, key string) string {
	ids := []string{NullVersion, etag(m.n)}
	for _, v := range m.now().keys[key] {
		ids = append(ids, v.ID, m.now().keys[key][0].ID)
	}
	return rapid.SampledFrom(ids).Draw(rt, "version")
}

func (m *versionMachine) delete(rt *rapid.T) {
	a := &DeleteMany{}
	keys := rapid.SliceOfN(rapid.SampledFrom(versionKeys), 1, 2).Draw(rt, "keys")
	for range rapid.IntRange(1, 6).Draw(rt, "deletes") {
		d := DeleteKey{Key: rapid.SampledFrom(keys).Draw(rt, "key")}
		if rapid.IntRange(0, 2).Draw(rt, "named") > 0 {
			d.Version = m.someID(rt, d.Key)
		}
		a.Keys = append(a.Keys, d)
	}
	ans, s := m.run(rt, a.Keys[0].Key, a)
	for i, d := range a.Keys {
		got := ans.Keys[i]
		switch {
		case got.Status == RefusedEntryFull:
			require.NotZero(rt, i)
		case d.Version != "":
			require.Equal(rt, s.wantStatus(d.Key, d.Version), got.Status)
			if before := len(s.keys[d.Key]); got.Status == StatusOK {
				s.without(d.Key, d.Version)
				require.Equal(rt, len(s.keys[d.Key]) < before, got.Existed)
			}
		case s.versioning == Unversioned:
			s.without(d.Key, NullVersion)
		default:
			if require.Equal(rt, s.wantStatus(d.Key, s.replaced()), got.Status); got.Status == StatusOK {
				s.add(d.Key, modelVersion{ID: ans.VersionID, Marker: true})
			}
		}
	}
}

func (m *versionMachine) hold(rt *rapid.T) {
	key := rapid.SampledFrom(versionKeys).Draw(rt, "key")
	m.setHold(rt, key, m.someID(rt, key), rapid.SampledFrom([]LegalHold{HoldOn, HoldOff}).Draw(rt, "hold"))
}

func (m *versionMachine) setHold(rt *rapid.T, key, id string, hold LegalHold) {
	ans, s := m.run(rt, key, &UpdateObject{Version: id, Hold: hold})
	versions := slices.Clone(s.keys[key])
	switch i := slices.IndexFunc(versions, func(v modelVersion) bool { return v.ID == id }); {
	case s.versioning != VersioningEnabled:
		require.Equal(rt, NoObjectLock, ans.Status)
	case i < 0:
		require.Equal(rt, NotFound, ans.Status)
	case versions[i].Marker:
		require.Equal(rt, IsDeleteMarker, ans.Status)
	default:
		require.Equal(rt, StatusOK, ans.Status)
		versions[i].Held, s.keys[key] = hold == HoldOn, versions
	}
}

func (m *versionMachine) count(rt *rapid.T) { m.run(rt, "", &CountUsage{}) }

func (m *versionMachine) commit(rt *rapid.T) {
	m.commitSome(rt, rapid.IntRange(0, len(m.states)-1).Draw(rt, "entries"))
}

func (m *versionMachine) commitSome(rt *rapid.T, n int) {
	require.NoError(rt, m.w.Commit(m.w.Applied.Seq+uint64(n)))
	m.states = m.states[n:]
}

func (m *versionMachine) lose(rt *rapid.T) {
	keep := rapid.IntRange(0, len(m.states)-1).Draw(rt, "keep")
	require.NoError(rt, m.w.Lose(m.w.Applied.Seq+uint64(keep)))
	m.states = m.states[:keep+1]
}

func (m *versionMachine) ask(rt *rapid.T, key string, a Ask) Result {
	r, err := m.w.Query(Query{Tablet: whole.ID, Generation: whole.Generation, Bucket: bucket, BucketGen: m.states[0].generation, Key: key, Ask: a})
	require.NoError(rt, err)
	return r
}

// check compares the committed rows with the committed state.
func (m *versionMachine) check(rt *rapid.T) {
	require.Empty(rt, m.w.defects())
	var usage Usage
	var want []string
	for _, key := range versionKeys {
		for i, v := range m.states[0].keys[key] {
			want = append(want, describeVersion(key, v.ID, v.Marker, i == 0))
			m.checkVersion(rt, key, v.ID, v)
			switch {
			case v.Marker:
				usage.Markers++
			case i == 0:
				usage.Add(Usage{Objects: 1, Bytes: v.Size})
			default:
				usage.Add(Usage{Versions: 1, VersionBytes: v.Size})
			}
			if i == 0 {
				m.checkVersion(rt, key, "", v)
			}
		}
	}
	size := rapid.IntRange(1, 4).Draw(rt, "page")
	require.Equal(rt, want, listVersions(func(a Ask) Result { return m.ask(rt, "", a) }, AskVersions{Max: size}))
	require.Len(rt, m.ask(rt, "", AskList{Max: MaxPage}).List.Items, int(usage.Objects))
	if r := m.ask(rt, "", AskUsage{}); r.Status == StatusOK {
		require.Equal(rt, usage, *r.Usage)
	}
}

func (m *versionMachine) checkVersion(rt *rapid.T, key, id string, want modelVersion) {
	r := m.ask(rt, key, AskObject{Version: id, Bytes: true})
	if r.Marker != nil {
		require.Equal(rt, want, modelVersion{ID: r.Marker.VersionID, Marker: true})
		return
	}
	require.Equal(rt, StatusOK, r.Status)
	o := r.Object.Object
	require.Equal(rt, want, modelVersion{ID: o.VersionID, Size: o.Size, Held: o.Meta.Lock.Hold == HoldOn})
}

// empty finishes the count and removes all versions. No row of an object may remain.
func (m *versionMachine) empty(rt *rapid.T) {
	for done := false; !done; {
		ans, _ := m.run(rt, "", &CountUsage{})
		done = ans.Existed
	}
	_, s := m.run(rt, "", &SetBucket{Row: BucketRow{Generation: 1000, Versioning: VersioningEnabled, Lock: BucketLock{Enabled: true}}})
	s.generation, s.versioning = 1000, VersioningEnabled
	m.commitSome(rt, len(m.states)-1)
	m.check(rt)
	for _, key := range versionKeys {
		for _, v := range m.now().keys[key] {
			m.setHold(rt, key, v.ID, HoldOff)
			m.run(rt, key, &DeleteObject{Version: v.ID})
		}
	}
	m.commitSome(rt, len(m.states)-1)
	require.Equal(rt, &Usage{}, m.ask(rt, "", AskUsage{}).Usage)
	m.w.drain()
	for _, kind := range []byte{kindCurrent, kindVersion, kindLookup, kindBody, kindManifest} {
		require.Zero(rt, m.w.rows(kind), "rows of kind %#x", kind)
	}
}
