package master

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// returnDisks gives disks back to the masters as a server does after a hang.
func (w *world) returnDisks(disks ...*disk) {
	for _, d := range disks {
		w.srv.ReopenDir(Dir{Store: d.id, FS: d.fs(w.t)})
		w.srv.StoreAlive(d.id, StoreInfo{Incarnation: 2, Free: 1 << 40})
	}
}

func TestVoterThatHungReturnsWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		disks := w.leaderFirst()
		thaw := freeze(disks[1])
		require.NoError(t, w.srv.SetFactor(t.Context(), 2))
		w.waitFor("the voter is killed", time.Minute, func() bool { return w.srv.HasVoterHung(disks[1].id) })
		thaw()
		disks[0].failed.Store(true)
		w.waitFor("the leader dies", time.Minute, func() bool { return w.srv.leader() == nil })
		require.False(t, w.srv.HasVoterHung(disks[0].id))
		w.returnDisks(disks[1])
		w.waitFor("there is a leader again", time.Minute, w.srv.Leads)
		require.EqualValues(t, 2, w.srv.Status().Factor)
	})
}

// The start lacks two disks and regroups. They would be a majority of the configuration that they know.
func TestVotersThatReturnAfterARegroupingLoseTheirLogsAndAreListedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := startWitnessed(t)
		const mark = "old log"
		for _, v := range w.srv.local.live() {
			require.NoError(t, v.log.SetUint64([]byte(mark), 1))
		}
		w.stop()
		all := w.disks
		w.disks = all[2:]
		w.start()
		require.NoError(t, w.srv.SetFactor(t.Context(), 2))
		w.disks = all
		w.returnDisks(all[:2]...)
		w.waitForAllListed()
		for _, v := range w.srv.local.live() {
			isOld, _ := v.log.GetUint64([]byte(mark))
			require.Equal(t, v.store == all[2].id, isOld == 1)
		}
		w.stop()
		w.disks = all[:1]
		w.start()
		require.EqualValues(t, 2, w.srv.Status().Factor)
		w.stop()
	})
}
