package master

import (
	"bytes"
	"log/slog"
	"testing"

	"catena/chain"
	"catena/master/internal/observer"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Regression: a removed node stops by itself, and the leader warned that it was lost.
func TestTheLossOfARemovedNodeIsNoWarning(t *testing.T) {
	removed, other := chain.NodeID{7}, chain.NodeID{8}
	for id, want := range map[chain.NodeID]string{removed: `level=INFO msg="node stops"`, other: `level=WARN msg="node lost"`} {
		var log bytes.Buffer
		cfg := Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		cfg = cfg.withDefaults()
		s := &Server{cfg: cfg, pub: &publisher{}, obs: observer.New(observer.Config{Now: cfg.Now, Wake: func() {}}), local: newLocalVoters(&cfg)}
		s.nodes = nodes{s: s, byID: map[chain.NodeID]*observedNode{}}
		s.pub.last.Store(&state.State{RemovedNodes: []chain.NodeID{removed}})
		s.prepared.Store(&voter{}) // only a leader logs
		s.nodes.lose(id, "it is silent")
		require.Contains(t, log.String(), want)
	}
}
