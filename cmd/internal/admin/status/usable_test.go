package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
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
