package grow

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

// waitScript changes the status of a cluster that drains h1:/d2, or fails the request. It gets the time since the start.
type waitScript func(st *adminapi.Status, elapsed time.Duration) error

// waitResult is how a wait has ended.
type waitResult struct {
	err           error
	took          time.Duration
	result, shown string
}

// waitForDrain waits for the drain of h1:/d2 with a simulated clock. Ctrl-C comes after 7 minutes.
func waitForDrain(t *testing.T, isTerminal bool, script waitScript) (r waitResult) {
	synctest.Test(t, func(t *testing.T) {
		var shown strings.Builder
		start, before := time.Now(), fixture.TwoHosts()
		w := cli.Waiter{
			Goal: subject{stores: before.Stores[2:3]}.goal(before, false), Progress: cli.NewProgress(cli.Env{Stderr: &shown, StderrIsTerminal: isTerminal}),
			Status: func(context.Context) (adminapi.Status, error) {
				st := fixture.TwoHosts()
				st.Stores[2].Intent = adminapi.ActionDrain
				err := script(&st, time.Since(start))
				return st, err
			},
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(7*time.Minute+time.Millisecond, cancel).Stop()
		r.err = w.Run(ctx)
		r.took, r.result, r.shown = time.Since(start), w.Outcome.Result, shown.String()
	})
	return r
}

// copyFor returns a script in which a single copy of 10 GiB takes the given time.
func copyFor(total time.Duration) waitScript {
	return func(st *adminapi.Status, elapsed time.Duration) error {
		if left := total - elapsed; left > 0 {
			st.Copies, st.CopySeconds = &adminapi.Copies{Moves: 1, BytesLeft: int64(left.Seconds() / total.Seconds() * (10 << 30))}, int64(left.Seconds())
		} else {
			st.Stores[2].Replicas, st.Stores[2].Drained = 0, true
		}
		return nil
	}
}

func TestWaitShowsProgress(t *testing.T) {
	r := waitForDrain(t, false, copyFor(6*time.Minute))
	require.NoError(t, r.err)
	require.Contains(t, r.result, "disk h1:/d2 is drained: it is safe to unplug its disk\n")
	require.Equal(t, int(r.took/(10*time.Second)), strings.Count(r.shown, "\n"))
	require.Contains(t, r.shown, "\n 49%  5.0GiB left, about 3 minutes; disk h1:/d2 still has data to move (10.0GiB)\n")
	require.NotContains(t, r.shown, "\x1b")

	r = waitForDrain(t, true, copyFor(time.Minute))
	require.Contains(t, r.shown, "[#########...........]  49%  5.0GiB left")
	require.NotContains(t, r.shown, "\n")
	require.True(t, strings.HasSuffix(r.shown, "\r\x1b[K"))
}

// A blocked wait showed only a bar at 0%.
func TestWaitSaysWhatItWaitsFor(t *testing.T) {
	const reason = "chain 7: its store counts as full"
	r := waitForDrain(t, false, func(st *adminapi.Status, _ time.Duration) error {
		st.Trouble = []adminapi.Chain{{ID: 7, Next: "its store counts as full"}}
		return copyFor(time.Hour)(st, 0)
	})
	require.Contains(t, r.shown, "\nwaiting: disk h1:/d2 still has data to move (10.0GiB); "+reason+"\n")
	require.Equal(t, 1, strings.Count(r.shown, "%"), "only the first line has a percentage")
	require.ErrorContains(t, r.err, reason)
}

// Regression: a drain that one undecodable chunk held up named neither the file nor the way out.
func TestWaitNamesTheDamagedFile(t *testing.T) {
	for want, damaged := range map[string][]adminapi.DamagedObject{
		`photos "cat", and 1 more file .*hold up repairs and drains.*Bring back any absent or replaced disk`: {{Bucket: "photos", Key: "cat"}, {Bucket: "photos", Key: "dog"}},
		"no current file needs.*removed after `--release-grace`.*drain":                                      {{Bucket: "photos", Key: "cat", Resolved: true}},
	} {
		r := waitForDrain(t, false, func(st *adminapi.Status, _ time.Duration) error {
			st.DamagedObjects = damaged
			return copyFor(time.Hour)(st, 0)
		})
		require.Regexp(t, want, r.shown)
		require.Equal(t, 1, strings.Count(r.shown, "hold up repairs"), "the note is printed once")
		require.Regexp(t, want, r.err.Error())
	}
}

func TestWaitSurvivesAnElectionAndARestart(t *testing.T) {
	r := waitForDrain(t, false, func(st *adminapi.Status, elapsed time.Duration) error {
		switch elapsed / time.Minute {
		case 0: // a node without a leader knows no intent
			st.Leader, st.Stores[2].Intent = "", ""
		case 2:
			return errors.New("connection refused")
		}
		return copyFor(5*time.Minute)(st, elapsed)
	})
	require.NoError(t, r.err)
	require.Equal(t, 5*time.Minute, r.took)
}

func TestWaitEndsWithAnError(t *testing.T) {
	for _, tt := range []struct {
		want   string
		after  time.Duration
		script waitScript
	}{
		{"blocked: disk h1:/d2 still has data to move (10.0GiB), and nothing has changed for 1 minute\n  no room", time.Minute,
			func(st *adminapi.Status, _ time.Duration) error { st.PlanNotes = []string{"no room"}; return nil }},
		{"blocked", 5 * time.Minute, func(st *adminapi.Status, _ time.Duration) error { return copyFor(time.Hour)(st, 0) }},
		{"plan resume", 0, func(st *adminapi.Status, _ time.Duration) error {
			st.Paused, st.Copies = true, &adminapi.Copies{Stopped: 1}
			return nil
		}},
		{"cancelled or reverted", 0, func(st *adminapi.Status, _ time.Duration) error { st.Stores[2].Intent = ""; return nil }},
		{"no status for 2 minutes", 2 * time.Minute, func(*adminapi.Status, time.Duration) error { return adminapi.ErrUnavailable }},
		{"wrong keys", 0, func(*adminapi.Status, time.Duration) error { return errors.New("wrong keys") }},
		{"the cluster continues the work", 7 * time.Minute, copyFor(2 * time.Hour)},
		{"the cluster continues the work", 7 * time.Minute, // not blocked: the masters will act
			func(st *adminapi.Status, _ time.Duration) error {
				st.Stores[1].WaitedUntil = time.Now().Add(time.Minute)
				return nil
			}},
	} {
		r := waitForDrain(t, false, tt.script)
		require.ErrorContains(t, r.err, tt.want)
		require.Equal(t, tt.after, r.took.Truncate(time.Second), tt.want)
	}
}

func TestPlanIsFinishedWhenNothingIsLeft(t *testing.T) {
	for want, change := range map[string]func(*adminapi.Status){
		"":                                  func(*adminapi.Status) {},
		"files are being copied":            func(st *adminapi.Status) { st.Copies, st.Below = &adminapi.Copies{Moves: 1}, 1 },
		"some files lack a copy or a shard": func(st *adminapi.Status) { st.Below = 2 },
		"the files of 2 buckets are being converted": func(st *adminapi.Status) { st.Coding = &adminapi.Coding{MarkingBuckets: 2} },
		cli.MarkingUnknown:                           func(st *adminapi.Status) { st.Coding = &adminapi.Coding{IsMarkingUnknown: true} },
		"the code 4+2 is being left": func(st *adminapi.Status) {
			st.Coding = &adminapi.Coding{Leaving: &adminapi.Leaving{Codes: []chain.Code{chain.DefaultCode}}}
		},
		"1 of 3 voters are ready":                             func(st *adminapi.Status) { st.VotersWanted = 3 },
		"disk h1:/d2 is about to be removed":                  func(st *adminapi.Status) { s := &st.Stores[2]; s.Intent, s.Drained, s.Replicas = "remove", true, 0 },
		"host h2 (22220000) still has data to move (30.0GiB)": func(st *adminapi.Status) { st.Nodes[1].Intent = "drain" },
	} {
		st := fixture.TwoHosts()
		change(&st)
		out, err := planFinished(st)
		require.NoError(t, err)
		require.Equal(t, want, out.Pending)
	}
}

// `plan wait` and `store remove --wait` returned while the node was still deleting the store.
func TestWaitLastsUntilARemovedStoreIsDeleted(t *testing.T) {
	for awaits, want := range map[bool]string{true: "disk 03000000 is removed, but its files are still being deleted", false: ""} {
		st := adminapi.Status{Stores: []adminapi.Store{{ID: fixture.FullID("03"), State: "replaced", Removed: true, Deleting: awaits}}}
		for _, g := range []cli.Goal{planFinished, subject{stores: st.Stores}.goal(st, true)} {
			out, err := g(st)
			require.NoError(t, err)
			require.Equal(t, want, out.Pending)
		}
	}
}

// Regression: the removal of a store on an unmounted disk looked like a deletion.
func TestWaitWarnsThatALostStoreMayKeepItsFiles(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		st := fixture.TwoHosts()
		old := st.Stores[0]
		if isLost {
			old.State, old.Alive = "absent", false
		}
		st.Stores[0].State, st.Stores[0].Removed = "replaced", true
		out, err := subject{stores: []adminapi.Store{old}}.goal(st, true)(st)
		require.NoError(t, err)
		require.Equal(t, isLost, strings.Contains(out.Result, "delete them before"), out.Result)
	}
}

// Regression: a failed deletion, or a node that did not respond, looked like a finished deletion.
func TestWaitReportsFilesThatWereNotDeleted(t *testing.T) {
	failed := adminapi.Store{ID: fixture.FullID("03"), Node: fixture.FullID("33"), State: "replaced", Removed: true}
	silent := failed
	failed.DeleteError, silent.DeleteUnconfirmed = "read-only file system", true
	for want, s := range map[string]adminapi.Store{"files were not deleted: read-only file system": failed, "files may not be deleted": silent} {
		st := fixture.TwoHosts()
		st.Stores = append(st.Stores, s)
		_, err := subject{stores: []adminapi.Store{s}}.goal(st, true)(st)
		require.ErrorContains(t, err, want)
		out, err := planFinished(st)
		require.NoError(t, err)
		require.Contains(t, out.Result, want)
	}

	st := adminapi.Status{Stores: []adminapi.Store{silent}, Nodes: []adminapi.Node{{ID: silent.Node, Alive: true}}}
	out, err := subject{stores: st.Stores}.goal(st, true)(st)
	require.NoError(t, err)
	require.Contains(t, out.Pending, "has not confirmed", "a live node may answer the next poll")
}
