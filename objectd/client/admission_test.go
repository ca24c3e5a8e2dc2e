package client

import (
	"context"
	"errors"
	"testing"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

// Clients with many connections got all of a tablet's window, also with writes to several buckets, and with completions
// that list few parts of a large upload.
func TestCommandsAreAdmittedByTablet(t *testing.T) {
	n := &fakeNode{m: cmap()}
	n.propose = func(context.Context, chain.ReplicaID, *tablet.Command) (tablet.Answer, error) {
		return tablet.Answer{}, nil
	}
	busy, total := map[uint64]int64{}, map[uint64]int64{}
	var full error
	c, err := New(Config{Node: n, Admit: func(_ context.Context, id uint64, weight int64) (func(), error) {
		busy[id] += weight
		total[id] += weight
		return func() { busy[id] -= weight }, full
	}})
	require.NoError(t, err)
	defer c.Close()
	records := []tablet.NamedValue{{Value: make([]byte, 70_000)}}
	for a, want := range map[tablet.Action]int64{
		&tablet.SetIdentities{Changes: records}:                 70_000,
		&tablet.PutObject{Bytes: make([]byte, 50_000)}:          50_000,
		&tablet.DeleteObject{}:                                  leastWeight,
		&tablet.Complete{Parts: make([]tablet.NamedPart, 1)}:    completionWeight,
		&tablet.DeleteMany{Keys: make([]tablet.DeleteKey, 100)}: 100 * keyWeight,
	} {
		clear(total)
		_, err := c.Do(t.Context(), nil, tablet.Command{Action: a})
		require.NoError(t, err)
		require.Equal(t, map[uint64]int64{1: want}, total)
		require.Equal(t, map[uint64]int64{1: 0}, busy)
	}
	full = errors.New("preempted")
	a, err := c.Do(t.Context(), nil, tablet.Command{Action: &tablet.DeleteObject{}})
	require.Equal(t, chain.RefusedBusy, kindOf(t, err), "it was not sent")
	require.True(t, a.Unused)
	_, err = c.Do(t.Context(), nil, tablet.Command{Action: &tablet.DeleteObject{}, Repeat: true})
	require.Equal(t, chain.RefusedUnknown, kindOf(t, err), "an earlier call may have had an effect")

	cfg := index.Config{}.WithDefaults()
	require.Less(t, int64(WriteWindow/leastWeight), int64(cfg.Window))
	require.Less(t, int64(WriteWindow), int64(cfg.WindowBytes))
}
