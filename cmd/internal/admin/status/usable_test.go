package status

import (
	"strings"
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

// During a conversion that had room, the status asked for a larger disk.
func TestAnObstacleIsNamedUnlessAConversionMayEndIt(t *testing.T) {
	isNamed := func(st adminapi.Status, mayEnd bool) bool {
		f := state.LayoutForecast{Obstacle: &state.Obstacle{Kind: state.NoRoom, MayEndByConversion: mayEnd}}
		got := AllowForConversion(st, state.LayoutAdvice{Present: f, Best: f, IsBetter: true})
		require.Equal(t, got.Present.Obstacle, got.Best.Obstacle)
		require.Equal(t, got.Present.Obstacle != nil, got.IsBetter)
		return got.IsBetter
	}
	converting := func() adminapi.Status {
		w := newServer(4)
		w.code(2, 2)
		st := w.status()
		st.Coding.Leaving = &adminapi.Leaving{}
		return st
	}
	require.False(t, isNamed(converting(), true))
	require.True(t, isNamed(converting(), false))
	leavingDisk := converting()
	leavingDisk.Stores[0].State, leavingDisk.Stores[0].Intent, leavingDisk.Coding.Degraded = "absent", adminapi.ActionRemove, 1
	require.False(t, isNamed(leavingDisk, true), "the conversion is the repair")
	leavingDisk.Stores[1].State = "absent"
	require.True(t, isNamed(leavingDisk, true), "another disk is away")
	marking := converting()
	marking.Coding.Leaving, marking.Coding.MarkingBuckets = nil, 1
	require.False(t, isNamed(marking, true))
	marking.Coding.Waits = []string{"the room on a disk"}
	require.True(t, isNamed(marking, true))

	for name, disturb := range map[string]func(*adminapi.Status){
		"nothing is converted": func(st *adminapi.Status) { st.Coding.Leaving = nil },
		"it waits for room":    func(st *adminapi.Status) { st.Coding.Leaving.Room = &adminapi.LackOfRoom{Store: st.Stores[0].ID} },
		"a disk is full":       func(st *adminapi.Status) { st.Full = 1 },
		"a disk is away":       func(st *adminapi.Status) { st.Stores[0].State = "absent" },
		"a repair needs room":  func(st *adminapi.Status) { st.Coding.Degraded, st.Coding.ChunksBelow = 1, 1 },
	} {
		st := converting()
		disturb(&st)
		require.True(t, isNamed(st, true), name)
	}

	for name, held := range map[string]adminapi.Leaving{
		"uploads":           {Uploads: []adminapi.OpenUploads{{Bucket: "b", Count: 1}}},
		"a loss":            {AwaitsLoss: true},
		"a failing version": {Unreadable: []adminapi.UnconvertedVersion{{}}, Versions: adminapi.Tally{Objects: 1}},
	} {
		st := converting()
		st.Coding.Leaving = &held
		require.True(t, isNamed(st, true), "it waits only for %s", name)
		held.OldChunksUntil = time.Unix(1, 0)
		require.False(t, isNamed(st, true), "it frees old chunks beside %s", name)
		held.OldChunksUntil = time.Time{}
		held.Versions.Objects++
		require.False(t, isNamed(st, true), "it converts beside %s", name)
	}
}

// A single server with two small disks was told to add a host.
func TestOnlyAClusterLacksAHost(t *testing.T) {
	f := state.LayoutForecast{Layout: state.LayoutSpec{Factor: 3}, Obstacle: &state.Obstacle{Kind: state.NoPlace}}
	for nodes := range 3 {
		o := ForecastOf(adminapi.Status{Nodes: make([]adminapi.Node, nodes)}, f).Obstacle
		require.Equal(t, nodes > 1, strings.Contains(o.Cause+o.Remedy, "host"), o)
	}
}

// After the loss of three disks of four, the status asked for a larger disk.
func TestShardsThatCannotBeDecodedLackNoPlace(t *testing.T) {
	for unreadable := range 2 {
		w := newServer(4)
		w.code(2, 2)
		w.forecast().Present.Obstacle = &state.Obstacle{Kind: state.NoPlace}
		w.then(func(st *adminapi.Status) {
			st.Coding.Degraded, st.Coding.Unreadable, st.DamagedObjects = 1, unreadable, make([]adminapi.DamagedObject, 1)
			AddCapacity(st, w.st.Layout, w.views) // at the server, it follows those counts
		})
		st := w.status()
		require.Equal(t, unreadable == 0, strings.Contains(plainText(t, st), "Add a larger disk"))
		require.Equal(t, unreadable == 0, strings.Contains(presentObstacle(st).Remedy, "Add a larger disk"), "a blocked wait prints it")
	}
}

// After a restart, the uploads that hold up a code are counted again. Other uploads hold up only the marking of their bucket.
func TestAWaitForUploadsIsNamedOnceWhileACodeIsLeft(t *testing.T) {
	for name, leaving := range map[string]*adminapi.Leaving{
		"no code is left": nil,
		"not counted":     {Codes: []chain.Code{chain.DefaultCode}},
		"counted":         {Codes: []chain.Code{chain.DefaultCode}, Uploads: []adminapi.OpenUploads{{Bucket: "b", Count: 1}}},
	} {
		st := adminapi.Status{Stores: []adminapi.Store{{ID: "1", Path: "d1"}}}
		waits := []string{"1 unfinished upload in bucket b", roomText(st, st.Stores[0], 1)}
		st.Coding = &adminapi.Coding{MarkingBuckets: 1, Waits: waits, Leaving: leaving}
		text := strings.Join(MoveWaits(st), "\n")
		require.Equal(t, 1, strings.Count(text, "1 unfinished upload"), "%s: %s", name, text)
		require.Equal(t, leaving == nil, strings.Contains(text, "room"), "%s: old chunks may make the room: %s", name, text)
	}
}
