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

// During a conversion that had room, the status asked for a larger disk.
func TestAnObstacleIsNamedUnlessAConversionMayEndIt(t *testing.T) {
	for name, test := range map[string]struct {
		coding             adminapi.Coding
		full               int
		isCertain, isNamed bool
	}{
		"a code is being left":     {coding: adminapi.Coding{Leaving: &adminapi.Leaving{}}},
		"copies are being coded":   {coding: adminapi.Coding{MarkingBuckets: 1}},
		"nothing is converted":     {isNamed: true},
		"the code waits for room":  {coding: adminapi.Coding{Leaving: &adminapi.Leaving{Room: &adminapi.LackOfRoom{}}}, isNamed: true},
		"the copies wait for room": {coding: adminapi.Coding{MarkingBuckets: 1, Waits: []string{"the room"}}, isNamed: true},
		"a disk is full":           {coding: adminapi.Coding{MarkingBuckets: 1}, full: 1, isNamed: true},
		"other work lacks room":    {coding: adminapi.Coding{MarkingBuckets: 1}, isCertain: true, isNamed: true},
	} {
		f := state.LayoutForecast{Obstacle: &state.Obstacle{Kind: state.NoRoom, MayEndByConversion: !test.isCertain}}
		got := AllowForConversion(adminapi.Status{Coding: &test.coding, Full: test.full}, state.LayoutAdvice{Present: f, Best: f, IsBetter: true})
		require.Equal(t, test.isNamed, got.Present.Obstacle != nil, name)
		require.Equal(t, test.isNamed, got.Best.Obstacle != nil, name)
		require.Equal(t, test.isNamed, got.IsBetter, name)
	}
}
