package expiry

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/chain/tablet"
	"catena/s3api/cluster/clustertest"
)

// fixture is a bucket on tablets in memory. Its tests run in a bubble, whose time begins at a midnight.
type fixture struct {
	t   *testing.T
	mem *clustertest.Memory
	rec tablet.Record
	// sender sends the commands of the test.
	sender *Worker
	// onScan is called before each AskExpired.
	onScan atomic.Pointer[func() error]
	scans  atomic.Int64
}

const record = tablet.BucketRecordPrefix + "b"

func inBubble(t *testing.T, v tablet.Versioning, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, mem: clustertest.New(clustertest.Config{})}
		f.rec = tablet.Record{ID: chain.BucketID{7}, State: tablet.RecordActive, Generation: 1, Owner: "me", Versioning: v}
		f.mem.OnQuery = func(q tablet.Query) error {
			if _, ok := q.Ask.(tablet.AskExpired); !ok {
				return nil
			}
			f.scans.Add(1)
			if fn := f.onScan.Load(); fn != nil {
				return (*fn)()
			}
			return nil
		}
		f.sender = f.worker(Config{})
		f.system(&tablet.SetRecord{New: &f.rec})
		f.do("", &tablet.SetBucket{Row: f.rec.Row()})
		test(t, f)
	})
}

func (f *fixture) worker(c Config) *Worker {
	c.Index, c.Tablets = f.mem, f.mem.Tablets
	w, err := New(c)
	require.NoError(f.t, err)
	return w
}

// start runs a new worker until the test ends or stop is called.
func (f *fixture) start(c Config) (w *Worker, stop func()) {
	w = f.worker(c)
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx) })
	f.t.Cleanup(running.Wait)
	return w, func() { cancel(); running.Wait() }
}

func (f *fixture) beforeScan(fn func() error) { f.onScan.Store(&fn) }

func (f *fixture) send(c tablet.Command) {
	a, err := f.sender.command(f.t.Context(), c)
	require.NoError(f.t, err)
	require.Equal(f.t, tablet.StatusOK, a.Status)
}

func (f *fixture) system(a tablet.Action) { f.send(tablet.Command{Key: record, Action: a}) }

func (f *fixture) do(key string, a tablet.Action) {
	f.send(tablet.Command{Bucket: f.rec.ID, BucketGen: f.rec.Generation, Key: key, Action: a})
}

func (f *fixture) put(prefix string, n int) {
	for i := range n {
		f.do(fmt.Sprintf("%s%04d", prefix, i), &tablet.PutObject{})
	}
}

func (f *fixture) setRule(r lifecycle.Rule) {
	r.ID, r.Enabled = "r", true
	f.system(&tablet.SetSetting{Bucket: f.rec.ID, Name: lifecycle.SettingName, Value: lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{r}})})
}

// versions returns the versions and delete markers in the first tablet of the bucket.
func (f *fixture) versions() []tablet.VersionItem {
	res, err := f.sender.query(f.t.Context(), tablet.Query{Bucket: f.rec.ID, BucketGen: f.rec.Generation, Ask: tablet.AskVersions{Max: 1000}})
	require.NoError(f.t, err)
	return res.Versions.Items
}

func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// longAgo is a date that makes every object due.
const longAgo = int64(lifecycle.RealDay)

func TestObjectsExpireAfterMidnightOnAnIdleTablet(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		wait(12 * time.Hour)
		f.put("k", 600)
		f.do("u", &tablet.CreateUpload{ID: chain.ID128{1}})
		f.setRule(lifecycle.Rule{Days: 1, AbortDays: 1})
		registry := prometheus.NewRegistry()
		w, _ := f.start(Config{Registry: registry})
		wait(36*time.Hour - time.Second)
		require.Len(t, f.versions(), 600)
		require.EqualValues(t, 3, f.scans.Load(), "one pass a day; the second had to advance the time")
		require.Equal(t, 1, f.mem.Arrived("SetSetting")-f.mem.Arrived("SetRecord"), "a small bucket saves no progress")
		wait(2 * time.Minute)
		require.Empty(t, f.versions())
		require.Equal(t, Status{Passes: 1, Counts: Counts{Scanned: 3 * 601, Objects: 600, Uploads: 1}}, w.Status())
		families, err := registry.Gather()
		require.NoError(t, err)
		got := map[string]float64{}
		for _, m := range families {
			got[m.GetName()] = m.Metric[0].GetCounter().GetValue()
		}
		require.EqualValues(t, 600, got["catena_store_expiry_objects_total"])
	})
}

func TestVersionedBucketEmptiesWithAShortDay(t *testing.T) {
	inBubble(t, tablet.VersioningEnabled, func(t *testing.T, f *fixture) {
		f.put("k", 3)
		f.put("k", 3)
		f.setRule(lifecycle.Rule{Days: 1, NoncurrentDays: 1})
		f.mem.Fate = func(c tablet.Command) clustertest.Fate {
			require.False(t, c.Creates(), "a full disk would refuse %T", c.Action)
			if c.Repeat {
				return clustertest.Arrives
			}
			return clustertest.AnswerLost
		}
		w, _ := f.start(Config{Day: 10 * time.Second})
		wait(25 * time.Second)
		require.Len(t, f.versions(), 6)
		require.Equal(t, "me", f.versions()[0].Object.Owner, "the marker belongs to the owner of the bucket")
		wait(30 * time.Second)
		require.Empty(t, f.versions())
		s := w.Status()
		require.Equal(t, Counts{Scanned: s.Scanned, Objects: 3, Versions: 6, Markers: 3}, s.Counts)
		require.Equal(t, 10*time.Second, s.ShortDay)
	})
}

func TestChangedRulesApplySoon(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 1)
		f.setRule(lifecycle.Rule{Days: 9})
		w, _ := f.start(Config{})
		wait(time.Hour)
		f.setRule(lifecycle.Rule{Date: longAgo})
		wait(time.Minute)
		require.Empty(t, f.versions())
		f.system(&tablet.SetSetting{Bucket: f.rec.ID, Name: lifecycle.SettingName})
		wait(time.Minute)
		require.Zero(t, w.Status().Passes)
	})
}

func TestReplacedRulesDoNotApplyToLaterObjects(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.setRule(lifecycle.Rule{Date: longAgo})
		f.beforeScan(func() error {
			f.onScan.Store(nil)
			f.setRule(lifecycle.Rule{Days: 9})
			f.put("k", 1)
			return nil
		})
		require.NoError(t, f.worker(Config{}).Pass(t.Context()))
		require.Len(t, f.versions(), 1)
	})
}

func TestAnotherWorkerResumesAPass(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 500)
		f.setRule(lifecycle.Rule{Days: 9})
		f.beforeScan(func() error { time.Sleep(time.Second); return nil })
		cfg := Config{PageRows: 10}
		first, stop := f.start(cfg)
		wait(time.Minute + 100*time.Second)
		stop()
		s := first.Status()
		require.InDelta(t, 250, s.Scanned, 10, "the worker rests three times as long as it works")
		require.Equal(t, 1, s.Pending)
		require.Equal(t, 100*time.Second, time.Since(s.Since).Truncate(10*time.Second))

		second, stop := f.start(cfg)
		wait(time.Hour)
		stop()
		require.GreaterOrEqual(t, s.Scanned+second.Status().Scanned, int64(500))
		require.Less(t, second.Status().Scanned, int64(340), "it repeats at most 30 s of work")
		require.Zero(t, second.Status().Pending)

		third, _ := f.start(cfg)
		wait(time.Hour)
		require.Equal(t, Status{Passes: 1}, third.Status(), "the pass of the day is done")
		wait(24 * time.Hour)
		require.EqualValues(t, 500, third.Status().Scanned)
	})
}

func TestBacklogKeepsItsAgeAfterARestart(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 500)
		f.setRule(lifecycle.Rule{Days: 9})
		f.beforeScan(func() error { time.Sleep(time.Second); return nil })
		first, stop := f.start(Config{PageRows: 10})
		wait(2 * time.Minute)
		stop()

		f.beforeScan(func() error { return &chain.Refusal{Kind: chain.RefusedNoLease} })
		wait(48 * time.Hour)
		second, stop := f.start(Config{})
		wait(3 * time.Minute)
		stop()
		require.WithinDuration(t, first.Status().Since, second.Status().Since, 0)

		f.setRule(lifecycle.Rule{Days: 8})
		third, _ := f.start(Config{})
		wait(3 * time.Minute)
		require.Equal(t, 2*time.Minute, time.Since(third.Status().Since), "the saved pass had other rules")
	})
}

func TestFailuresShowAndAreRetried(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 1)
		f.setRule(lifecycle.Rule{Date: longAgo})
		f.beforeScan(func() error { return &chain.Refusal{Kind: chain.RefusedNoLease} })
		w, _ := f.start(Config{})
		wait(10 * time.Minute)
		s := w.Status()
		require.EqualValues(t, 10, s.Failures, "one attempt for each poll")
		require.Equal(t, 1, s.Pending)
		require.Contains(t, s.Error, "bucket b")
		f.onScan.Store(nil)
		wait(time.Minute)
		require.Empty(t, f.versions())
		require.Empty(t, w.Status().Error)
	})
}

// A pass waits within a key until the tail's clock is right again. Meanwhile a client deletes the versions that it has counted.
func TestPassThatWaitedCountsNewerVersionsAgain(t *testing.T) {
	inBubble(t, tablet.VersioningEnabled, func(t *testing.T, f *fixture) {
		for range 5 {
			f.put("k", 1)
		}
		f.setRule(lifecycle.Rule{NoncurrentDays: 1, NewerNoncurrent: 2})
		wait(72 * time.Hour)
		w := f.worker(Config{PageRows: 3})
		require.NoError(t, w.poll(t.Context(), false))
		require.NoError(t, w.turn(t.Context()))
		require.EqualValues(t, 2, w.queue[0].at.Cursor.Kept)
		f.beforeScan(func() error { return errEarly })
		require.NoError(t, w.turn(t.Context()))
		f.onScan.Store(nil)

		for _, v := range f.versions()[1:3] {
			f.do(v.Key, &tablet.DeleteObject{Version: v.VersionID})
		}
		require.NoError(t, w.poll(t.Context(), false))
		for len(w.queue) > 0 {
			require.NoError(t, w.turn(t.Context()))
		}
		require.Len(t, f.versions(), 3)
	})
}

func TestEachTabletOfABucketHasItsPass(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("a", 5)
		f.put("z", 5)
		f.setRule(lifecycle.Rule{Date: longAgo})
		f.beforeScan(func() error { f.mem.Split(chain.OwnerKey(f.rec.ID, "m")); return nil })
		w, _ := f.start(Config{})
		wait(2 * time.Minute)
		require.EqualValues(t, 10, w.Status().Objects)
		require.Equal(t, 2, w.Status().Passes)
	})
}

// A gateway has enabled versioning in the record, and stopped before it told the tablet.
func TestStaleBucketRowIsUpdatedFirst(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 1)
		f.setRule(lifecycle.Rule{Date: longAgo})
		old := f.rec.Version()
		f.rec.Generation, f.rec.Versioning = 2, tablet.VersioningEnabled
		f.system(&tablet.SetRecord{Old: old, New: &f.rec})
		require.NoError(t, f.worker(Config{}).Pass(t.Context()))
		require.Len(t, f.versions(), 2)
	})
}

func TestDeletesThatExceedAnEntryAreSentAgain(t *testing.T) {
	inBubble(t, tablet.VersioningEnabled, func(t *testing.T, f *fixture) {
		meta := tablet.Meta{User: slices.Repeat([]tablet.Pair{{Name: "n", Value: strings.Repeat("v", 8000)}}, 3)}
		for i := range pageItems {
			f.do(fmt.Sprint(i), &tablet.PutObject{Object: tablet.Object{Meta: meta}})
		}
		f.setRule(lifecycle.Rule{Date: longAgo})
		w := f.worker(Config{})
		require.NoError(t, w.Pass(t.Context()))
		require.Greater(t, f.mem.Arrived("DeleteMany"), 1)
		require.EqualValues(t, pageItems, w.Status().Objects)
	})
}

func TestUnreadableRulesRemoveNothing(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 1)
		value := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: "r", Enabled: true, Date: longAgo}}})
		value[2] = 1
		f.system(&tablet.SetSetting{Bucket: f.rec.ID, Name: lifecycle.SettingName, Value: value})
		require.ErrorContains(t, f.worker(Config{}).Pass(t.Context()), "incompatible flags")
		require.Len(t, f.versions(), 1)
	})
}

// A save used to carry no time of the tablet. If its first try was lost, the outcome was unknown and the pass failed.
func TestProgressIsSavedDespiteALostTry(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.put("k", 5)
		f.setRule(lifecycle.Rule{Days: 1})
		before := f.mem.Arrived("SetSetting")
		f.mem.Fate = func(c tablet.Command) clustertest.Fate {
			if !c.Repeat {
				return clustertest.RequestLost
			}
			return clustertest.Arrives
		}
		require.NoError(t, f.worker(Config{PageRows: 2}).Pass(t.Context()))
		require.Equal(t, before+1, f.mem.Arrived("SetSetting"))
	})
}

func TestValidate(t *testing.T) {
	_, err := New(Config{Day: time.Millisecond, PageRows: -1})
	for _, want := range []string{"no Index", "no Tablets", "Day must", "negative"} {
		require.ErrorContains(t, err, want)
	}
}

// Regression: each bucket had a turn, and one with costly rules a long one. An account with 36 of them slowed the others 500 times.
func TestAccountsGetEqualTime(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		const costly = 200 * time.Millisecond
		f.put("k", 4*pageItems)
		f.setRule(lifecycle.Rule{Date: longAgo})
		rules := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: "r", Enabled: true, Days: 9}}})
		for i := range byte(20) {
			rec := tablet.Record{ID: chain.BucketID{8, i}, State: tablet.RecordActive, Generation: 1, Owner: "greedy"}
			key := fmt.Sprint(tablet.BucketRecordPrefix, "a", i)
			f.send(tablet.Command{Key: key, Action: &tablet.SetRecord{New: &rec}})
			f.send(tablet.Command{Bucket: rec.ID, BucketGen: 1, Action: &tablet.SetBucket{Row: rec.Row()}})
			f.send(tablet.Command{Key: key, Action: &tablet.SetSetting{Bucket: rec.ID, Name: lifecycle.SettingName, Value: rules}})
		}
		f.mem.OnQuery = func(q tablet.Query) error {
			if _, ok := q.Ask.(tablet.AskExpired); ok && q.Bucket != f.rec.ID {
				time.Sleep(costly)
			}
			return nil
		}
		w, _ := f.start(Config{Every: time.Minute})
		wait(time.Minute + 3*(restFactor+1)*costly)
		require.Empty(t, f.versions())
		require.Greater(t, w.Status().Pending, 15)
		wait(time.Minute)
		require.Zero(t, w.Status().Pending)
	})
}

func TestRulesRestDuringAMigration(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		enter := func(state tablet.MigrationState) {
			old := f.rec.Version()
			f.rec.Generation, f.rec.Migration = f.rec.Generation+1, tablet.Migration{State: state, Run: 1}
			f.system(&tablet.SetRecord{Old: old, New: &f.rec})
			f.do("", &tablet.SetBucket{Row: f.rec.Row()})
		}
		enter(tablet.MigrationStarting)
		enter(tablet.MigrationRunning)
		for key, modified := range map[string]int64{"old": longAgo, "recent": time.Now().UnixMilli()} {
			o := tablet.Object{VersionID: tablet.NullVersion, Modified: modified}
			f.send(tablet.Command{Bucket: f.rec.ID, BucketGen: f.rec.Generation, Key: key, Run: 1, Action: &tablet.PutObject{Object: o}})
		}
		f.setRule(lifecycle.Rule{Days: 30})
		f.start(Config{})
		wait(time.Hour)
		require.Zero(t, f.scans.Load())
		enter(tablet.MigrationFinished)
		wait(time.Hour)
		require.Len(t, f.versions(), 1, "rules count from the source's dates")
	})
}
