package raftlog

import (
	"errors"
	"io"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"catena/objectd/vfs"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// The leader's snapshot in these tests.
const sentIndex, sentTerm = 50, 3

// followerLogs are the logs that a snapshot can meet. All entries have one term.
var followerLogs = map[string]struct {
	last, term uint64
	stale      bool
}{
	"ends long before":     {10, 2, true},
	"ends just before":     {sentIndex - 1, sentTerm, true},
	"diverged, ends at it": {sentIndex, 2, true},
	"diverged, longer":     {sentIndex + 9, 2, true},
	"diverged, newer term": {sentIndex + 9, 4, true},
	"matches, ends at it":  {sentIndex, sentTerm, false},
	"matches, longer":      {sentIndex + 9, sentTerm, false},
}

var threeVoters = raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"}}}

func saveSnapshot(t *testing.T, s *Store, index, term uint64, state string) (name string) {
	t.Helper()
	k, err := s.Snapshots().Create(1, index, term, threeVoters, 1, nil)
	require.NoError(t, err)
	_, err = io.WriteString(k, state)
	require.NoError(t, err)
	require.NoError(t, k.Close())
	return k.ID()
}

func appendEntries(t *testing.T, s *Store, first, last, term uint64) {
	t.Helper()
	var ls []*raft.Log
	for i := first; i <= last; i++ {
		ls = append(ls, &raft.Log{Index: i, Term: term})
	}
	require.NoError(t, s.StoreLogs(ls))
}

// follower returns a store with a term, a snapshot at index 5, and the entries from 3 to last.
func follower(t *testing.T, tree vfs.FS, last, term uint64) *Store {
	s := open(t, tree)
	require.NoError(t, s.SetUint64([]byte(currentTermKey), 5))
	saveSnapshot(t, s, 5, term, "state")
	appendEntries(t, s, 3, last, term)
	return s
}

// crashing returns mem with a hook. Before each change, it calls check with what a power cut or a killed process could leave.
func crashing(mem *vfs.Mem, check func(*vfs.Mem)) *vfs.Hook {
	seed := uint64(0)
	return &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		if op.Kind&vfs.OpMutating != 0 {
			seed++
			for _, left := range []*vfs.Mem{mem.CrashClone(0, seed), mem.CrashClone(50, seed), mem.RestartClone()} {
				check(left)
			}
		}
		return nil
	}}
}

// TestAnInstallSurvivesEveryCrash crashes at each change of the installation, and again at each change of the next start.
func TestAnInstallSurvivesEveryCrash(t *testing.T) {
	for name, c := range followerLogs {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			hook := &vfs.Hook{FS: mem, Before: func(vfs.Op) error { return nil }}
			s := follower(t, hook, c.last, c.term)
			before := read(t, s)
			seen := map[bool]bool{}
			verify := func(tree vfs.FS) *Store {
				r, err := Open(Config{FS: dirOf(t, tree), Voter: voterID, CompactAbove: 1}) // the repair also rewrites the file
				require.NoError(t, err)
				want, installed := before, r.snaps.all[0].meta.Index == sentIndex
				if installed && c.stale {
					want.logs = nil
				}
				require.Equal(t, want, read(t, r))
				seen[installed] = true
				return r
			}
			hook.Before = crashing(mem, func(left *vfs.Mem) {
				r := verify(crashing(left, func(again *vfs.Mem) { verify(again) }))
				require.Equal(t, read(t, r), readLog(t, left.CrashClone(0, 1)), "the repair is durable")
			}).Before
			saveSnapshot(t, s, sentIndex, sentTerm, "state")
			if c.stale {
				require.NoError(t, s.DeleteRange(3, c.last))
			}
			require.Len(t, seen, 2, "crashes came before and after the snapshot")
		})
	}
}

// Earlier releases can read the repaired log, because they write the same bytes when nothing interrupts them.
func TestTheRepairWritesWhatTheInstallWould(t *testing.T) {
	mem := vfs.NewMem()
	s := follower(t, mem, 10, 2)
	saveSnapshot(t, s, sentIndex, sentTerm, "state")
	crashed := mem.CrashClone(0, 1)
	require.NoError(t, Check(dirOf(t, crashed), voterID), "an interrupted installation is no damage")
	require.NoError(t, s.DeleteRange(3, 10))
	repaired := open(t, crashed)
	require.Equal(t, s.size, repaired.size)
	require.Equal(t, s.sum, repaired.sum)

	appendEntries(t, repaired, sentIndex+1, sentIndex+2, sentTerm)
	require.Len(t, read(t, open(t, crashed.CrashClone(0, 1))).logs, 2)
}

// The owner's OnDead may need the Store, so a failed repair must be an error of Open.
func TestAFailedRepairFailsOpen(t *testing.T) {
	mem := vfs.NewMem()
	saveSnapshot(t, follower(t, mem, 10, 2), sentIndex, sentTerm, "state")
	for i := 0; ; i++ {
		left := mem.CrashClone(0, 1)
		fault := vfs.NewFault(left)
		dir := dirOf(t, fault)
		fault.Fail(vfs.OpMutating, nil, i, true, syscall.EIO)
		_, err := Open(Config{FS: dir, Voter: voterID, OnDead: func(error) { t.Error("OnDead was called during Open") }})
		require.Empty(t, read(t, open(t, left.CrashClone(50, 1))).logs)
		if fault.Hits() == 0 {
			require.NoError(t, err)
			return
		}
		require.ErrorIs(t, err, syscall.EIO)
	}
}

func TestADamagedSnapshotClearsNoLog(t *testing.T) {
	for name, c := range followerLogs {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := follower(t, mem, c.last, c.term)
			sent := saveSnapshot(t, s, sentIndex, sentTerm, "state")
			repaired := mem.CrashClone(0, 1)
			open(t, repaired)
			for tree, complete := range map[*vfs.Mem]bool{mem: c.last >= sentIndex, repaired: !c.stale} {
				overwrite(t, tree, sent, 40, []byte{0xff})
				if complete {
					require.Equal(t, read(t, s), read(t, open(t, tree)))
				} else {
					requireDamaged(t, tree)
				}
			}
		})
	}
	t.Run("a stale log does not stand in for it", func(t *testing.T) {
		mem := vfs.NewMem()
		s := follower(t, mem, sentIndex+9, 2)
		saveSnapshot(t, s, sentIndex, sentTerm, "state")
		overwrite(t, mem, saveSnapshot(t, s, sentIndex+5, sentTerm, "state"), 40, []byte{0xff})
		requireDamaged(t, mem)
	})
}

// pickyFSM is a state machine without state. It refuses the snapshot "unknown".
type pickyFSM struct{}

func (pickyFSM) Apply(*raft.Log) any                 { return nil }
func (pickyFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (pickyFSM) Restore(r io.ReadCloser) error {
	time.Sleep(100 * time.Millisecond) // a leader that sends snapshots in a loop must not stop a bubble's clock
	b, err := io.ReadAll(r)
	if string(b) == "unknown" {
		return errors.ErrUnsupported
	}
	return err
}

func startRaft(t *testing.T, hub *Hub, name string, s *Store) (*raft.Raft, error) {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.LogOutput = raft.ServerID(name), io.Discard
	r, err := raft.NewRaft(conf, pickyFSM{}, s, s, s.Snapshots(), hub.Attach(raft.ServerAddress(name), Floor{}))
	if err == nil {
		t.Cleanup(func() { require.NoError(t, r.Shutdown().Error()) })
	}
	return r, err
}

// Voter a has crashed between the two steps, and c is down. So nothing commits without a.
func TestRaftCommitsAfterAnInterruptedInstall(t *testing.T) {
	for name, c := range followerLogs {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewMem()
				saveSnapshot(t, follower(t, mem, c.last, c.term), sentIndex, sentTerm, "state")
				a, b := open(t, mem.CrashClone(0, 1)), follower(t, vfs.NewMem(), sentIndex-1, sentTerm)
				if c.last > sentIndex && c.stale { // b has no entry in common with a
					require.NoError(t, b.DeleteRange(3, sentIndex-1))
					saveSnapshot(t, b, sentIndex, sentTerm, "state")
					appendEntries(t, b, sentIndex+1, sentIndex+1, 5)
				}
				var hub Hub
				var voters []*raft.Raft
				for name, s := range map[string]*Store{"a": a, "b": b} {
					r, err := startRaft(t, &hub, name, s)
					require.NoError(t, err)
					voters = append(voters, r)
				}
				time.Sleep(time.Minute)
				leader := slices.IndexFunc(voters, func(r *raft.Raft) bool { return r.State() == raft.Leader })
				require.NotEqual(t, -1, leader, "no leader")
				applied := voters[leader].Apply([]byte("command"), 0)
				time.Sleep(time.Minute)
				for _, r := range voters {
					require.Greater(t, r.CommitIndex(), uint64(sentIndex))
				}
				require.NoError(t, applied.Error())
				for _, s := range []*Store{a, b} {
					var l raft.Log
					require.NoError(t, s.GetLog(applied.Index(), &l))
					require.Equal(t, "command", string(l.Data))
				}
			})
		})
	}
}

func TestRaftForgetsNoEntriesWithAnOlderSnapshot(t *testing.T) {
	for name, c := range followerLogs {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			saveSnapshot(t, follower(t, mem, c.last, c.term), sentIndex, sentTerm, "unknown")
			r, err := startRaft(t, &Hub{}, "a", open(t, mem))
			if c.stale {
				require.ErrorContains(t, err, "failed to load any existing snapshots")
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.last, r.LastIndex())
		})
	}
}
