package raftlog

import (
	"testing"

	"catena/objectd/vfs"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// filled returns a store with ten entries, a vote and two snapshots, and its log file from before the vote.
func filled(t *testing.T) (mem *vfs.Mem, s *Store, older []byte) {
	mem = vfs.NewMem()
	s = open(t, mem)
	for i := range uint64(10) {
		require.NoError(t, s.StoreLog(entry(i+1)))
	}
	snapshotAt(t, s, 3)
	snapshotAt(t, s, 5)
	older, err := vfs.ReadFile(mem, "raft/"+fileName(1), maxFile)
	require.NoError(t, err)
	require.NoError(t, s.Set([]byte("vote"), []byte("b")))
	return mem, s, older
}

func overwrite(t *testing.T, mem *vfs.Mem, name string, off int64, b []byte) {
	f, err := mem.OpenRW("raft/" + name)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(b, off)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
}

func requireDamaged(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	_, err := Open(Config{FS: dirOf(t, mem), Voter: voterID})
	require.ErrorIs(t, err, ErrDamaged)
}

func requireRepairs(t *testing.T, s *Store, names ...string) {
	t.Helper()
	repaired, err := s.Verify()
	require.NoError(t, err)
	require.Equal(t, names, repaired)
}

func TestVerifyRepairsFromMemory(t *testing.T) {
	mem, s, older := filled(t)
	requireRepairs(t, s)
	overwrite(t, mem, fileName(1), 0, older)
	requireRepairs(t, s, fileName(1))
	snap := s.snaps.all[1].meta.ID
	overwrite(t, mem, snap, 40, []byte{0xff})
	overwrite(t, mem, fileName(2), s.size-1, []byte{0xff})
	requireRepairs(t, s, snap, fileName(2))
	requireRepairs(t, s)

	overwrite(t, mem, snap, 40, []byte{0xff})
	reopened := open(t, mem.CrashClone(0, 1))
	require.True(t, read(t, s).same(read(t, reopened)))
	requireRepairs(t, reopened, snap)
	requireRepairs(t, reopened)
}

func TestLostRecordsAreNotTakenForATornWrite(t *testing.T) {
	t.Run("older copy", func(t *testing.T) {
		mem, s, older := filled(t)
		require.NoError(t, s.MarkEnd())
		overwrite(t, mem, fileName(1), 0, older)
		requireDamaged(t, mem)
		_, err := Open(Config{FS: dirOf(t, mem), Voter: voterID})
		require.ErrorContains(t, err, "restore it into an empty directory")
	})
	t.Run("rewritten file", func(t *testing.T) {
		mem, s, _ := filled(t)
		require.NoError(t, s.Restore())
		overwrite(t, mem, fileName(2), s.size/2, []byte{0xff})
		requireDamaged(t, mem)
	})
	t.Run("snapshot from the leader", func(t *testing.T) {
		mem, s, _ := filled(t)
		snapshotAt(t, s, 20)
		require.NoError(t, s.DeleteRange(1, 10))
		overwrite(t, mem, s.snaps.all[0].meta.ID, 40, []byte{0xff})
		requireDamaged(t, mem)
	})
}

func TestResetIsAtomic(t *testing.T) {
	mem, _, _ := filled(t)
	overwrite(t, mem, fileName(1), 50, []byte{0xff})
	floor := Floor{Term: 4, Index: 30}
	hook := &vfs.Hook{FS: mem, Before: func(vfs.Op) error {
		for seed := range 11 {
			s, err := Open(Config{FS: dirOf(t, mem.CrashClone(10*seed, uint64(seed))), Voter: voterID})
			if err != nil {
				require.ErrorIs(t, err, ErrDamaged)
				continue
			}
			require.Equal(t, floor, s.Floor())
			require.Empty(t, s.snaps.all)
		}
		return nil
	}}
	require.NoError(t, Reset(dirOf(t, hook), voterID, floor))
	s := open(t, mem.CrashClone(0, 1))
	require.Equal(t, floor, s.Floor())
	require.Equal(t, floor.Term, s.Term())
	_, err := mem.Stat("raft/" + damagedPrefix + fileName(1))
	require.NoError(t, err)
}

func TestAResetVoterRefusesOlderCandidates(t *testing.T) {
	var hub Hub
	a := hub.Attach("a", Floor{})
	defer serve(hub.Attach("b", Floor{Term: 4, Index: 30}), func(rpc raft.RPC) { rpc.Respond(&raft.RequestVoteResponse{}, nil) })()
	for last, want := range map[Floor]error{{3, 99}: errBelowFloor, {4, 29}: errBelowFloor, {4, 30}: nil, {5, 31}: nil} {
		request := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte("a")}, LastLogTerm: last.Term, LastLogIndex: last.Index}
		require.ErrorIs(t, a.RequestVote("b", "b", request, &raft.RequestVoteResponse{}), want)
	}
	require.NoError(t, hub.StepDown("b", 9))
}
