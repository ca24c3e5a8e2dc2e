package master

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

const missingMetric = "catena_master_voters_missing"

// The chains of a replaced directory can be full before its new voter has a vote. The metric must
// show that another directory cannot be removed yet.
func TestVotersMissingUntilTheNewVoterVotesAndIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.waitFor("all voters", 5*time.Second, func() bool { return w.metric(missingMetric) == 0 })
		victim := w.disks[1].id
		w.stop()
		require.EqualValues(t, 3, w.srv.votersMissing(), "nothing is known about a stopped master")
		w.disks = append(w.disks[:1:1], w.disks[2])
		w.start()
		w.srv.StoreMissing(victim, "not there")
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, w.metric(missingMetric))
		w.stop()

		d := w.addDisk(12)
		w.unrecordable = errors.New("no space")
		var log bytes.Buffer
		w.log = slog.New(slog.NewTextHandler(&log, nil))
		w.start()
		defer func() {
			w.stop()
			require.Equal(t, 1, strings.Count(log.String(), "failed to record the list of voters"), "one line for a minute of failures")
		}()
		w.srv.StoreMissing(victim, "replaced")
		w.srv.Offer(newStore(d.id), victim)
		w.waitFor("full", 10*time.Second, w.full)
		time.Sleep(time.Minute)
		require.NotZero(t, w.metric(missingMetric), "the next start would still look for the old voters")
		w.mu.Lock()
		w.unrecordable = nil
		w.mu.Unlock()
		w.waitFor("recorded at last", 5*time.Second, func() bool { return w.metric(missingMetric) == 0 })
		require.Contains(t, w.voted(), d.id)
		require.NotContains(t, w.voted(), victim)
	})
}

func TestADeadVoterIsMissingAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("all voters", 5*time.Second, func() bool { return w.metric(missingMetric) == 0 })
		w.fail(w.srv.votersStatus().Leader)
		w.waitFor("another leader", 5*time.Second, func() bool { return w.metric("catena_master_leader") == 1 })
		require.EqualValues(t, 1, w.metric(missingMetric))
	})
}

// The metric used to be NaN when every voter was dead. No comparison with NaN is true, so an alert
// on `> 0` never fired.
func TestAnAlertFiresWhenEveryVoterIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("all voters", 5*time.Second, func() bool { return w.metric(missingMetric) == 0 })
		for _, d := range w.disks {
			w.fail(d.id)
		}
		time.Sleep(5 * time.Second)
		require.Zero(t, w.metric("catena_master_leader"))
		require.EqualValues(t, 3, w.metric(missingMetric))
		families, err := w.reg.Gather()
		require.NoError(t, err)
		for _, f := range families {
			for _, m := range f.Metric {
				require.False(t, math.IsNaN(m.GetGauge().GetValue()), f.GetName())
			}
		}
	})
}

// Before a state is known, no metric may look healthy.
func TestMetricsBeforeThereIsAState(t *testing.T) {
	cfg := Config{Recorded: []chain.StoreID{storeID(1), storeID(2), storeID(3)}}
	s := &Server{cfg: cfg, pub: &publisher{}, local: newLocalVoters(&cfg)}
	require.EqualValues(t, 3, s.votersMissing())
	require.Positive(t, s.belowFactor())
}

// Close must not wait for OnVoters if that hangs.
func TestCloseDoesNotWaitForAHangingRecorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		hang := make(chan struct{})
		cfg := w.config()
		told := make(chan struct{})
		record := cfg.OnVoters
		cfg.OnVoters = func(ids []chain.StoreID) error { close(told); <-hang; return record(ids) }
		srv, err := Start(cfg)
		require.NoError(t, err)
		<-told
		began := time.Now()
		require.NoError(t, srv.Close())
		require.Less(t, time.Since(began), 10*time.Second)
		close(hang)
		synctest.Wait()
	})
}
