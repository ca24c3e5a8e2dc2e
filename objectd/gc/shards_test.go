package gc

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
)

func TestOnlyAnOverdueReleaseLeavesTheShardsOfAbsentPositions(t *testing.T) {
	down, busy := &chain.Refusal{Kind: chain.RefusedDown}, &chain.Refusal{Kind: chain.RefusedBusy}
	var leaving []chain.Code
	isDone := func(dueFor time.Duration, failed map[chain.ChainID]error) bool {
		p := &pass{w: &Worker{cfg: Config{Now: time.Now, Leaving: func() []chain.Code { return leaving }}}, before: dueFor.Milliseconds()}
		j := &job{work: &tablet.ReleaseWork{Extents: []tablet.Extent{{Chain: 1, Code: chain.DefaultCode}}}}
		p.noteRemoval(j, failed)
		return j.err == nil
	}
	require.False(t, isDone(time.Minute, map[chain.ChainID]error{6: down}))
	require.True(t, isDone(2*time.Hour, map[chain.ChainID]error{1: down, 6: down}))
	require.False(t, isDone(2*time.Hour, map[chain.ChainID]error{1: down, 2: down, 6: down}))
	require.False(t, isDone(2*time.Hour, map[chain.ChainID]error{6: busy}))

	leaving = []chain.Code{chain.DefaultCode}
	require.True(t, isDone(time.Minute, map[chain.ChainID]error{6: down}), "the retirement deletes the position")
}
