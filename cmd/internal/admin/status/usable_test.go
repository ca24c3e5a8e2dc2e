package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

func TestUsableFollowsTheClassOfNewObjects(t *testing.T) {
	w := newServer(4)
	group := w.code(2, 2)
	require.Nil(t, w.status().Usable, "there is no forecast")
	l := w.forecast()
	require.Equal(t, &adminapi.Usable{Total: 20 * gib, Free: 5 * gib, Code: group.Code, Copies: 3}, w.status().Usable)
	l.IsBetter, l.Best.Layout.Code, l.Best.Total = true, chain.DefaultCode, 30*gib
	require.Equal(t, &adminapi.BetterCode{Code: chain.DefaultCode, Gain: 10 * gib, Commands: []string{"catena layout apply"}}, w.status().Usable.Better)
	w.lose(3)
	group.Down = []chain.ChainID{10}
	require.Equal(t, &adminapi.Usable{Total: 20 * gib, Free: 5 * gib, Copies: 3}, w.status().Usable, "no group is complete")
}

// Near the end of a conversion that had room, the status asked for a larger disk.
func TestAConversionLacksRoomOnlyOnceItWaitsForIt(t *testing.T) {
	for _, kind := range []state.ObstacleKind{state.DiskTooSmall, state.NoRoom, state.TooFewDisks} {
		for name, change := range map[string]func(*adminapi.Status){
			"advances":       func(*adminapi.Status) {},
			"waits for room": func(st *adminapi.Status) { st.Coding.Leaving.Room = &adminapi.LackOfRoom{Needed: gib} },
			"lacks copies":   func(st *adminapi.Status) { st.Below = 1 },
			"lacks shards":   func(st *adminapi.Status) { st.Coding.Degraded = 1 },
			"has ended":      func(st *adminapi.Status) { st.Coding.Leaving = nil },
		} {
			st := adminapi.Status{Coding: &adminapi.Coding{Leaving: &adminapi.Leaving{}}}
			change(&st)
			AddCapacity(&st, &state.LayoutAdvice{Present: state.LayoutForecast{Obstacle: &state.Obstacle{Kind: kind}}}, &ClusterView{})
			require.Equal(t, name == "advances" && kind != state.TooFewDisks, presentObstacle(st) == nil, "%s: %s", kind, name)
		}
	}
}
