package datadir

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
)

// joining returns the configuration of a node with n new DIRs. Each join gets another node id.
func joining(t *testing.T, n int) Config {
	root, nodes := t.TempDir(), counter(2000)
	c := Config{StateDir: filepath.Join(root, "state"), Join: func() (Membership, error) { return Membership{id(1000), nodes()}, nil }}
	for i := range n {
		c.Dirs = append(c.Dirs, filepath.Join(root, string(rune('a'+i))))
	}
	return c
}

// runOnce goes through a complete start and stop, and returns the record that the start began with.
func runOnce(c Config) (Record, error) {
	s, err := Open(c)
	if err != nil {
		return Record{}, err
	}
	defer s.Close()
	if err := s.Form(); err != nil {
		return Record{}, err
	}
	return s.Record(), errors.Join(s.WriteHostRecords(), s.RecordStart())
}

func TestJoinSurvivesACrashAtEveryWrite(t *testing.T) {
	longtest.Skip(t)
	for n := 1; ; n++ {
		c := joining(t, 3)
		crashing := c
		crashing.FS = &faultFS{failFrom: n, err: unix.EIO}
		if _, err := runOnce(crashing); err == nil {
			return
		}
		crashing.FS = &faultFS{failFrom: 4, err: unix.EIO} // leaves identities of two joins
		_, _ = runOnce(crashing)
		r, err := runOnce(c)
		require.NoError(t, err, "crash at write %d", n)
		require.Equal(t, id(1000), r.Cluster)
		require.True(t, r.Joined)
	}
}

func TestJoinedNodeJoinsOnlyOnce(t *testing.T) {
	c := joining(t, 1)
	first, err := runOnce(c)
	require.NoError(t, err)
	second, err := runOnce(c)
	require.NoError(t, err)
	require.Equal(t, id(2000), second.Node)
	require.Greater(t, second.RunIncarnation(&second.Stores[0]), first.RunIncarnation(&first.Stores[0]))

	c.Roles = chain.RoleStore
	_, err = runOnce(c)
	require.ErrorContains(t, err, "start them with `catena server`")
}

func TestFailedJoinLeavesNothing(t *testing.T) {
	c := joining(t, 2)
	c.Join = func() (Membership, error) { return Membership{}, errors.New("bad token") }
	_, err := Open(c)
	require.ErrorContains(t, err, "bad token")
	require.NoDirExists(t, c.Dirs[0])
}

func TestDirectoriesOfASharedNodeFoundNoCluster(t *testing.T) {
	c := joining(t, 1)
	alone := c
	alone.Join = nil
	s, err := Open(c)
	require.NoError(t, err)
	s.Close()
	_, err = Open(alone)
	require.ErrorContains(t, err, "join of this node was interrupted")

	_, err = runOnce(c)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(c.Dirs[0]))
	_, err = Open(alone)
	require.ErrorContains(t, err, "which has other nodes")
	_, err = runOnce(c)
	require.NoError(t, err, "the host joins again as a new node")
}

func TestShareMarksTheFounder(t *testing.T) {
	c := joining(t, 2)
	c.Join = nil
	s, err := Open(c)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	bits := func() uint64 { return DirState{Path: c.Dirs[0]}.readIdentity(dirfile.OS{}).File.Incompatible }
	require.Zero(t, bits())
	require.NoError(t, s.Share())
	require.EqualValues(t, incompatibleNetwork, bits())
	host, err := s.cfg.readHostRecord(c.Dirs[0])
	require.NoError(t, err)
	require.True(t, host.Shared)
	require.NoError(t, s.SetVoters([]chain.StoreID{id(7)}))
	r := s.Record()
	require.Len(t, r.Voters(), 2)
	require.True(t, s.StartsWithout(r.Stores[0].ID))
	s.MarkDead(r.Stores[1].ID)
	require.False(t, s.StartsWithout(r.Stores[0].ID))
}

// A node without masters logged a lack of voters when one of its two disks failed.
func TestSharedNodeDoesNotBlameVotersForAFailedDisk(t *testing.T) {
	s, err := Open(joining(t, 2))
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	failed := s.Record().Stores[0].ID
	s.MarkDead(failed)
	_, err = s.Renew(failed)
	require.NoError(t, err)
}

func TestNodesOfOneClusterShareAHost(t *testing.T) {
	a, b := joining(t, 1), joining(t, 1)
	b.StateDir, b.Join = a.StateDir, a.Join
	for _, c := range []Config{a, b, b, b, a} {
		_, err := runOnce(c)
		require.NoError(t, err)
	}
}

func TestSharedNodeChoosesItsVoters(t *testing.T) {
	shared := func(n int) Record { return with(record(n), func(r *Record) { r.Shared = true }) }
	r2, r4 := shared(2), shared(4)
	for _, tc := range []struct {
		found []DirState
		want  []chain.StoreID
	}{
		{[]DirState{has(1, r2), is(2, Dead)}, []chain.StoreID{id(1)}},
		{[]DirState{has(1, r2), is(2, Empty)}, []chain.StoreID{id(1), id(100)}},
		{[]DirState{has(4, r4), has(3, r4), has(2, r4), has(1, r4)}, []chain.StoreID{id(1), id(2), id(3)}},
		{[]DirState{has(1, r4), is(2, Missing), has(3, r4), has(4, r4)}, []chain.StoreID{id(1), id(3), id(4)}},
	} {
		p, err := Decide(tc.found, opts())
		require.NoError(t, err)
		require.Equal(t, tc.want, p.Record.Voters())
	}
	_, err := Decide([]DirState{has(1, r4), has(4, r4)}, opts())
	require.ErrorContains(t, err, "run `catena recover")
}

func TestSharedNodeWithoutStateDirectoryStartsAfterAsManyLossesAsTheCodeSurvives(t *testing.T) {
	for dirs, starts := range map[int]bool{3: false, 4: true, 6: true} {
		c := joining(t, dirs)
		c.StateDir = ""
		s, err := Open(c)
		require.NoError(t, err)
		require.NoError(t, s.Form())
		require.NoError(t, s.MarkParity(2))
		s.Close()
		require.NoError(t, errors.Join(os.RemoveAll(c.Dirs[0]), os.RemoveAll(c.Dirs[1])))
		_, err = runOnce(c)
		require.Equal(t, starts, err == nil, "%d directories: %v", dirs, err)
	}
}

// In each life, random directories are absent at a start, die in a run, or are older copies. The test knows which have seen the
// end of the last run. A start must succeed exactly if it has one of those, and must never use a copy.
func TestSharedNodeStartsWithAnyCurrentDirectory(t *testing.T) {
	onOne := 0
	for seed := range uint64(12) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		c := joining(t, 2+int(seed%6))
		if c.FS = (unsyncedFS{}); seed%4 == 0 {
			c.Join = nil
		}
		all := c.Dirs
		s, err := Open(c)
		require.NoError(t, err)
		require.NoError(t, errors.Join(s.Form(), s.Share(), s.MarkParity(uint8(rnd.IntN(3))), s.RecordStart()))
		copies := map[string][]byte{}
		for range 6 {
			for _, u := range s.Plan().Use {
				if len(s.Dirs()) > 1 && rnd.IntN(3) == 0 {
					s.MarkDead(u.Store)
					_, err := s.Renew(u.Store)
					require.NoError(t, err, "seed %d", seed)
				}
			}
			current := s.Dirs()
			for _, dir := range current {
				copies[dir] = swapIdentity(t, dir, nil)
			}
			require.NoError(t, s.RecordProgress(), "seed %d", seed)
			s.Close()
			for s = nil; s == nil; {
				c.Dirs = slices.DeleteFunc(slices.Clone(all), func(string) bool { return rnd.IntN(2) == 0 })
				if len(c.Dirs) == 0 {
					continue
				}
				copied, original := "", []byte(nil)
				if dir := c.Dirs[0]; copies[dir] != nil && rnd.IntN(3) == 0 {
					copied, original = dir, swapIdentity(t, dir, copies[dir])
				}
				s, err = Open(c)
				hasCurrent := slices.ContainsFunc(c.Dirs, func(dir string) bool { return dir != copied && slices.Contains(current, dir) })
				require.Equal(t, hasCurrent, err == nil, "seed %d: given %v, current %v, copy %q: %v", seed, c.Dirs, current, copied, err)
				if copied != "" {
					swapIdentity(t, copied, original)
				}
				if err == nil {
					require.Equal(t, slices.DeleteFunc(c.Dirs, func(dir string) bool { return dir == copied }), s.Dirs(), "seed %d", seed)
				}
			}
			if len(all) > 2 && len(s.Dirs()) == 1 {
				onOne++
			}
			require.NoError(t, s.RecordStart(), "seed %d", seed)
		}
		s.Close()
	}
	require.Greater(t, onOne, 5)
}

// swapIdentity returns the identity file of a directory, and replaces it unless next is nil.
func swapIdentity(t *testing.T, dir string, next []byte) []byte {
	path := filepath.Join(dir, FileName)
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	if next != nil {
		require.NoError(t, os.WriteFile(path, next, 0o600))
	}
	return old
}

// Two directories have a change that the third lacks, and the host has not recorded it. The start of the third must win.
func TestStartOnOneDirectoryOutranksLaterChangesOfTheOthers(t *testing.T) {
	r := with(record(3), func(r *Record) { r.Shared = true })
	later := with(r, func(r *Record) { r.Generation += 3 })
	o := opts()
	o.Seen = map[chain.ClusterID]hostGeneration{r.Cluster: {Generation: r.Generation}}
	alone, err := Decide([]DirState{has(1, r)}, o)
	require.NoError(t, err)
	require.Greater(t, alone.Record.RunIncarnation(&alone.Record.Stores[0]), later.RunIncarnation(&later.Stores[0]))
	p, err := Decide([]DirState{has(1, alone.Record), has(2, later), has(3, later)}, o)
	require.NoError(t, err)
	require.Len(t, p.Use, 3)
	require.Greater(t, p.Record.Generation, alone.Record.Generation)

	r.Shared = false
	_, err = Decide([]DirState{has(1, r)}, o)
	require.ErrorContains(t, err, "a start needs 2", "a single server without a witness needs its majority")
}

// A system disk returns from a snapshot, and the other disks are not mounted yet. After a start on its directory, whose voter
// has forgotten votes, the others would count as older copies.
func TestStateDirectoryDoesNotVouchForItsOwnDisk(t *testing.T) {
	r := with(onDisks(3), func(r *Record) { r.Shared, r.Stores[0].Mount = true, bare(1) })
	o := opts()
	o.Seen = map[chain.ClusterID]hostGeneration{r.Cluster: {Generation: r.Generation}}
	_, err := Decide([]DirState{on(bare(1), has(1, r))}, o)
	require.ErrorContains(t, err, "a start needs 2")
	_, err = Decide([]DirState{on(disk(2), has(2, r))}, o)
	require.NoError(t, err)

	r.Stores[1].Mount, r.Stores[2].Mount = bare(2), bare(3)
	_, err = Decide([]DirState{on(bare(1), has(1, r))}, o)
	require.NoError(t, err, "a snapshot would have all directories")
}

// Regression: two hosts joined at once, and the status then claimed that the state directory could not be written.
func TestHostRecordsMayBeWrittenConcurrently(t *testing.T) {
	s, err := Open(joining(t, 3))
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	for range 10 {
		require.NoError(t, os.RemoveAll(filepath.Join(s.cfg.StateDir, hostFolder)))
		var joins sync.WaitGroup
		for range 8 {
			joins.Go(func() { assert.NoError(t, s.WriteHostRecords()) })
		}
		joins.Wait()
	}
}
