package torture

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

func TestACodedStatusMayNotClaimTooMuchHealth(t *testing.T) {
	truth := shardTruth{gone: []string{"a", "b"}, missing: 2, codedBytes: 400}
	newStatus := func() *adminapi.Status {
		return &adminapi.Status{
			Stores: []adminapi.Store{{ID: "a", State: "failed"}, {ID: "c", State: "live", Alive: true, Space: &adminapi.Space{ChunkBytes: 100}}},
			Coding: &adminapi.Coding{Groups: 8, Degraded: 8, BytesBelow: 400, Unwritable: []chain.Code{shardCode}},
		}
	}
	require.NoError(t, truth.check(newStatus()))
	for name, change := range map[string]func(*adminapi.Status){
		"a lost store serves": func(st *adminapi.Status) { st.Stores[1].ID = "b" },
		"a complete group":    func(st *adminapi.Status) { st.Coding.Degraded-- },
		"a store to spare":    func(st *adminapi.Status) { st.Coding.Margin++ },
		"codes new objects":   func(st *adminapi.Status) { st.Coding.Unwritable = nil },
		"too few bytes":       func(st *adminapi.Status) { st.Coding.BytesBelow-- },
	} {
		st := newStatus()
		change(st)
		require.ErrorIs(t, truth.check(st), errStatus, name)
	}

	truth.missing = 0
	st := newStatus()
	st.Coding.Degraded = 0
	require.NoError(t, truth.check(st))
	st.Stores[1].Space.ChunkBytes--
	require.ErrorIs(t, truth.check(st), errStatus, "complete before the rebuild has ended")
}

func TestAReadDuringAnOutageMustFailClearly(t *testing.T) {
	o := item{"bucket/key", load.Content{Seed: 1, Size: 100}}
	require.NoError(t, checkRefused(o, o.Bytes()[:50], io.ErrUnexpectedEOF))
	require.ErrorIs(t, checkRefused(o, make([]byte, 50), io.ErrUnexpectedEOF), load.ErrContradiction)
	require.ErrorIs(t, checkRefused(o, nil, nil), load.ErrContradiction, "the object is said to be absent")
	require.Error(t, checkRefused(o, nil, context.DeadlineExceeded))
}

func TestACodedRunNeedsCodedObjects(t *testing.T) {
	coded := 0
	modes := []Mode{{Name: "kill", CanCode: true, Run: func(context.Context, Config, int) (Result, error) {
		return Result{Rounds: 1, Acked: 1, Keys: 1, Coded: coded}, nil
	}}}
	run := func() int {
		return Main([]string{"-coded", "4+2", "-binary", "unused", "-work", t.TempDir()}, io.Discard, io.Discard, modes)
	}
	require.Equal(t, 1, run())
	coded++
	require.Equal(t, 0, run())
	modes[0].CanCode = false
	require.Equal(t, 2, run())
}
