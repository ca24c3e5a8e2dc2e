package master

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

func TestEachDamagedVoterIsRefilled(t *testing.T) {
	const log = "log-0000000000000001"
	rewrite := func(change func([]byte) []byte) func(*vfs.Mem) error {
		return func(m *vfs.Mem) error {
			b, err := vfs.ReadFile(m, "raft/"+log, 1<<30)
			if err != nil {
				return err
			}
			return vfs.WriteFile(m, "raft", log, change(b))
		}
	}
	harms := []func(*vfs.Mem) error{
		rewrite(func(b []byte) []byte { b[50] ^= 1; return b }),
		rewrite(func(b []byte) []byte { return b[:2000] }),
		func(m *vfs.Mem) error { return m.Remove("raft/" + log) },
	}
	for _, hasNetwork := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			start := func() {
				if hasNetwork {
					w.connect(false)
				}
				w.start()
				time.Sleep(5 * time.Second)
			}
			start()
			defer w.stop()
			require.NoError(t, w.srv.SetFactor(t.Context(), 2))
			for i, harm := range harms {
				w.stop()
				require.NoError(t, harm(w.disks[i].mem))
				start()
				require.Equal(t, 3, w.srv.Status().VotersReady)
				require.NotZero(t, w.srv.local.running(serverID(storeID(i+1))).log.Floor(), "it has kept its membership")
				require.EqualValues(t, 2, w.srv.Status().Factor)
			}
		})
	}
}

func TestAResetNeedsAPermitForItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.connect(true)
		w.launch()
		defer w.stop()
		follow := func(ack LeaderAck) DirReport {
			ack.Term = 5
			w.srv.Follow(&ack)
			synctest.Wait()
			return w.srv.Dirs()[0]
		}
		member := LeaderAck{Members: []chain.StoreID{storeID(1)}}
		permit := &ResetPermit{Store: storeID(1), Request: follow(member).ResetRequest, Floor: raftlog.Floor{Term: 5, Index: 9}}
		require.Equal(t, RoleDead, follow(LeaderAck{}).Role, "a deposed leader may not know the member")
		_, err := w.srv.VerifyFiles(storeID(1))
		require.ErrorIs(t, err, raftlog.ErrDamaged)
		require.Equal(t, RoleSpare, follow(LeaderAck{Reset: permit}).Role)
		require.Equal(t, RoleDead, follow(member).Role)
		require.Equal(t, RoleDead, follow(LeaderAck{Reset: permit}).Role, "the permit was used")
	})
}

// Regression: only a scrub or a clean stop moved the mark, so after a crash a truncated log could vote.
func TestEndMarkFollowsARunningLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		nextMark := func() string {
			time.Sleep(2 * checkFilesEvery)
			synctest.Wait()
			names, err := w.disks[0].mem.List("raft")
			require.NoError(t, err)
			names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "end-") })
			require.Len(t, names, 1)
			return names[0]
		}
		before := nextMark()
		require.NoError(t, w.srv.SetFactor(t.Context(), 2))
		require.Greater(t, nextMark(), before)
	})
}

func TestResetIsRetriedAfterAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.connect(true)
		w.launch()
		defer w.stop()
		w.srv.Follow(&LeaderAck{Term: 5, Members: []chain.StoreID{storeID(1)}})
		reset := func() DirReport {
			synctest.Wait()
			w.srv.local.startReset(&ResetPermit{Store: storeID(1), Request: w.srv.Dirs()[0].ResetRequest, Floor: raftlog.Floor{Term: 5, Index: 9}})
			synctest.Wait()
			return w.srv.Dirs()[0]
		}
		synctest.Wait()
		w.disks[0].full.Store(true)
		require.Equal(t, RoleDead, reset().Role)
		w.disks[0].full.Store(false)
		require.Equal(t, RoleDead, reset().Role, "the backoff has not passed")
		time.Sleep(time.Second)
		require.Equal(t, RoleSpare, reset().Role)
	})
}
