package status

import (
	"testing"
	"time"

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
func TestAConversionLacksRoomOnlyIfItDoesNotAdvance(t *testing.T) {
	uploads := []adminapi.OpenUploads{{Bucket: "b", Count: 1}}
	leaving := func(l adminapi.Leaving) *adminapi.Coding { return &adminapi.Coding{Leaving: &l} }
	for name, test := range map[string]struct {
		st       adminapi.Status
		advances bool
	}{
		"about to end":           {adminapi.Status{Coding: leaving(adminapi.Leaving{})}, true},
		"converts":               {adminapi.Status{Coding: leaving(adminapi.Leaving{Versions: adminapi.Tally{Objects: 1}, Uploads: uploads})}, true},
		"frees old chunks":       {adminapi.Status{Coding: leaving(adminapi.Leaving{OldChunksUntil: time.Unix(1, 0), Uploads: uploads})}, true},
		"waits only for uploads": {adminapi.Status{Coding: leaving(adminapi.Leaving{Uploads: uploads})}, false},
		"waits only for a loss":  {adminapi.Status{Coding: leaving(adminapi.Leaving{AwaitsLoss: true})}, false},
		"waits for room":         {adminapi.Status{Coding: leaving(adminapi.Leaving{Room: &adminapi.LackOfRoom{}})}, false},
		"fails":                  {adminapi.Status{Coding: leaving(adminapi.Leaving{Unreadable: []adminapi.UnconvertedVersion{{}}})}, false},
		"has a full disk":        {adminapi.Status{Coding: leaving(adminapi.Leaving{}), Full: 1}, false},
		"lacks copies":           {adminapi.Status{Coding: leaving(adminapi.Leaving{}), Below: 1}, false},
		"lacks shards":           {adminapi.Status{Coding: &adminapi.Coding{Leaving: &adminapi.Leaving{}, Degraded: 1}}, false},
		"has ended":              {adminapi.Status{Coding: &adminapi.Coding{}}, false},
	} {
		for _, kind := range []state.ObstacleKind{state.DiskTooSmall, state.NoRoom, state.TooFewDisks} {
			advice := LayoutAdviceOf(test.st, state.LayoutAdvice{Present: state.LayoutForecast{Obstacle: &state.Obstacle{Kind: kind}}})
			require.Equal(t, test.advances && kind != state.TooFewDisks, advice.Present.Obstacle == nil, "%s: %s", kind, name)
		}
	}
}
