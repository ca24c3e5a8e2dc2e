package rescue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/recovery"
	"catena/master/state"
)

func TestThePlanSaysWhatItCannotKnow(t *testing.T) {
	f := &findings{
		Report: &recovery.Report{State: &state.State{}, NewestWrite: time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)},
		dirs:   &datadir.Remains{},
	}
	f.dirs.Lost = append(f.dirs.Lost, datadir.Lost{})
	text := func() string { return (&recoverRequest{}).stoppedStep(f, recovery.NewHistory).plan.text() }
	require.Contains(t, text(), "2026-05-04T03:02:01Z; later writes that only the absent disks or hosts accepted ARE LOST")
	require.Contains(t, text(), "catena recover --found")
	require.NotContains(t, text(), "--state-dir")

	f.dirs.LacksWitness = true
	require.Contains(t, text(), "CANNOT TELL")
	require.Contains(t, text(), "--state-dir")
	require.Empty(t, f.losses(), "a lost state directory is no sign of a stale disk")

	f.State.Coding = chain.Coding{Code: chain.DefaultCode, Codes: []chain.Code{chain.DefaultCode}}
	require.NotContains(t, text(), "catena coding enable")
	f.Source = recovery.FromReplicas
	require.Contains(t, text(), "`catena coding enable 4+2 --default")

	f.dirs.IsBehind = true
	require.Contains(t, f.losses()[0], "2026-05-04T03:02:01Z")
	require.Empty(t, f.unknown())
}

func TestHealingIsRefusedWhileWritesAre(t *testing.T) {
	srv := &runningServer{status: adminapi.Status{Coding: &adminapi.Coding{}, Unwritable: 1, Trouble: []adminapi.Chain{{Unwritable: true}}}}
	require.ErrorContains(t, (&recoverRequest{}).runningStep(srv, recovery.Heal).obstacle, "mount an empty disk")

	srv.status.Trouble[0].Group = 1 // new objects get copies instead
	s := (&recoverRequest{}).runningStep(srv, recovery.Heal)
	require.NoError(t, s.obstacle)
	require.NotContains(t, s.plan.text(), "no loss is known")
}
