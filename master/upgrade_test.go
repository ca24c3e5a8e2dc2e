package master

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// pretendLevel lowers the feature level of the only voter, as if an older release had written its log.
func (w *world) pretendLevel(level uint32) {
	f := w.srv.leader().fsm
	f.mu.Lock()
	defer f.mu.Unlock()
	older := *f.st
	older.Feature, older.Version = level, older.Version+1
	f.st, f.shared = &older, nil
}

func TestUpgradeRaisesTheLevelOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.start()
		defer w.stop()
		w.pretendLevel(chain.FeatureServed)
		time.Sleep(time.Minute)
		for _, from := range []uint32{chain.FeatureServed, chain.NewestFeature} {
			out, err := w.srv.Execute(t.Context(), Order{Upgrade: true})
			require.NoError(t, err)
			require.Equal(t, Outcome{From: from, To: chain.NewestFeature}, out)
		}
		time.Sleep(time.Second)
		require.EqualValues(t, chain.NewestFeature, w.srv.Map().Feature)
	})
}

// A leader with the older release reported success, because it knew no higher level.
func TestUpgradeIsRefusedWhileTheLeaderRunsAnOlderRelease(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		p.level++
		p.beat()
		w.waitFor("the node is recorded", 2*time.Second, func() bool { return w.srv.newest().Node(p.Node) != nil })
		_, err := w.srv.Execute(t.Context(), Order{Upgrade: true})
		require.ErrorAs(t, err, new(*state.RefusedError))
		require.ErrorContains(t, err, "the leading master runs a release that supports only")
	})
}

func TestAnOlderStoreGetsTheLevelForANetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.connect(false)
		w.start()
		defer w.stop()
		w.pretendLevel(chain.FeatureServed)
		require.EqualValues(t, chain.FeatureServed, w.srv.newest().Feature)
		w.srv.prepared.Store(nil) // the leader prepares itself again, as after a start
		time.Sleep(2 * time.Second)
		require.EqualValues(t, chain.FeatureNodes, w.srv.newest().Feature)
	})
}
