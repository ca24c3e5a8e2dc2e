package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// freeze makes all changes on the disks hang until thaw.
func freeze(disks ...*disk) (thaw func()) {
	release := make(chan struct{})
	for _, d := range disks {
		d.hang = release
	}
	return func() { close(release) }
}

// leaderFirst returns the disks, that of the leader first.
func (w *world) leaderFirst() []*disk {
	leader := w.disk(w.srv.votersStatus().Leader)
	return append([]*disk{leader}, slices.DeleteFunc(slices.Clone(w.disks), func(d *disk) bool { return d == leader })...)
}

// Regression: after a pause of most disks, for example for a snapshot, there was no leader until a restart.
func TestPauseOfMostVotersEndsByItself(t *testing.T) {
	for name, frozen := range map[string]func([]*disk) []*disk{
		"all":                    func(all []*disk) []*disk { return all },
		"the leader and another": func(all []*disk) []*disk { return all[:2] },
		"both followers":         func(all []*disk) []*disk { return all[1:] },
	} {
		for _, pause := range []time.Duration{40 * time.Second, 5 * time.Minute} { // also longer than the timeouts
			t.Run(name+" "+pause.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 3)
					w.start()
					defer w.stop()
					thaw := freeze(frozen(w.leaderFirst())...)
					done := make(chan error, 1)
					go func() { done <- w.srv.SetFactor(t.Context(), 2) }()
					time.Sleep(pause)
					require.Zero(t, w.metric("catena_master_voter_deaths_total"))
					thaw()
					w.waitFor("a leader", 10*time.Second, func() bool { return !w.srv.votersStatus().Leader.IsZero() })
					require.NoError(t, <-done)
					w.waitFor("all voters are ready", time.Minute, func() bool { return w.srv.Status().VotersReady == 3 })
					require.Zero(t, w.metric("catena_master_voter_deaths_total"))
					w.check()
				})
			})
		}
	}
}

// After a common pause, the disks do not all respond at the same moment. One that stays away is given up.
func TestVoterThatOutlastsACommonPauseIsKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		disks := w.leaderFirst()
		thawLeader, thawOthers := freeze(disks[0]), freeze(disks[1:]...)
		defer thawLeader()
		go func() { _ = w.srv.SetFactor(t.Context(), 2) }()
		time.Sleep(time.Minute)
		thawOthers()
		time.Sleep(10 * time.Second)
		require.Zero(t, w.metric("catena_master_voter_deaths_total"))
		w.waitForOtherLeader(disks[0].id, 30*time.Second)
		require.EqualValues(t, 1, w.metric("catena_master_voter_deaths_total"))
	})
}

// Regression: with four disks, two of which hung, two of three masters died with their stores.
func TestFailedStoresDoNotKillTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		disks := w.leaderFirst()
		thaw := freeze(disks[:2]...)
		for _, d := range disks[:2] {
			w.srv.StoreFailed(d.id, errDisk)
		}
		time.Sleep(time.Minute)
		thaw()
		w.waitFor("a leader", 10*time.Second, func() bool { return !w.srv.votersStatus().Leader.IsZero() })
		require.EqualValues(t, 1, w.metric("catena_master_voter_deaths_total"))
	})
}
