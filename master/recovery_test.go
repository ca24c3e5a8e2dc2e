package master

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// A directory keeps its address in Raft, so the leader from before a restore can call its new voter, whose log is still empty.
func TestANewVoterRefusesTheLeaderFromBeforeARestore(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		id, term := w.disks[0].id, chain.FirstOfRecovery(1)
		w.srv.Fence(1)
		time.Sleep(time.Second)
		require.False(t, w.srv.HasVoter())
		w.srv.Follow(&LeaderAck{Term: 9, Wanted: []chain.StoreID{id}})
		synctest.Wait()
		require.False(t, w.srv.HasVoter())

		w.srv.Follow(&LeaderAck{Term: term, Wanted: []chain.StoreID{id}})
		synctest.Wait()
		require.Zero(t, w.srv.local.running(serverID(id)).raft.LastIndex(), "the old log is erased")
		call := func(term uint64) error {
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
			b, err := json.Marshal(map[string]any{"to": serverAddr(id), "append": raft.AppendEntriesRequest{RPCHeader: header, Term: term}})
			require.NoError(t, err)
			_, err = w.srv.local.hub.Serve(t.Context(), b)
			return err
		}
		require.ErrorContains(t, call(9), "recovery number 0, want 1")
		require.NoError(t, call(term))

		// The other two directories still have a majority of the old log.
		w.stop()
		w.launch()
		require.EqualValues(t, 1, w.srv.Recovery())
		require.False(t, slices.ContainsFunc(w.srv.local.live(), func(v *voter) bool { return v.store != id }))
	})
}
