package master

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master/internal/observer"
	"catena/master/state"
)

func TestLogSaysWhenGroupsBecomeUnreadable(t *testing.T) {
	var log strings.Builder
	now, code := chain.Instant(1), chain.Code{K: 2, M: 1}
	cfg := Config{Now: func() chain.Instant { return now }}
	cfg = cfg.withDefaults()
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s := &Server{cfg: cfg, obs: observer.New(observer.Config{StartGrace: cfg.Timing.StartGrace, Now: cfg.Now, Wake: func() {}})}
	dr := &driver{s: s}
	s.obs.SetLeader(true)
	s.StoreAlive(storeID(1), StoreInfo{})
	st := &state.State{Coding: chain.Coding{Code: code, Codes: []chain.Code{code}}}
	for i := range uint8(3) {
		members := []chain.ReplicaID{{Store: chain.StoreID{i + 1}, Incarnation: 1}}
		c := chain.Config{Chain: chain.ChainID(i + 1), Kind: chain.KindCoded, Shard: chain.Shard{Code: code, Number: i}, Serving: members, Settled: members}
		st.Chains = append(st.Chains, &state.Chain{Config: c})
	}
	logWith := func(alive byte) string {
		for i := range byte(3) {
			s.StoreAlive(chain.StoreID{i + 1}, StoreInfo{})
			if i >= alive {
				s.StoreMissing(chain.StoreID{i + 1}, "absent")
			}
		}
		log.Reset()
		dr.logUnreadableGroups(st)
		return log.String()
	}

	require.Empty(t, logWith(1), "the other stores may still be starting")
	now += chain.Instant(cfg.Timing.StartGrace) + 1
	require.Empty(t, logWith(2))
	require.Contains(t, logWith(1), `level=ERROR msg="coded objects cannot be read until stores return" unreadable_groups=1 groups=1`)
	require.Empty(t, logWith(0))
	require.Contains(t, logWith(2), "all coding groups can be read again")
	require.Empty(t, logWith(3))
}
