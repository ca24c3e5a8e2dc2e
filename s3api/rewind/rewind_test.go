package rewind_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/checksum"
	"catena/s3api/objects"
	"catena/s3api/rewind"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 3, 8, 12, 0, 0, 0, time.UTC)
	for text, ago := range map[string]time.Duration{
		"0s": 0, "1h30m": 90 * time.Minute, "7d": 168 * time.Hour, "2026-03-08T12:00:00+01:00": time.Hour, "2026-03-08T11:59:59.9999Z": time.Millisecond,
	} {
		got, err := rewind.ParseTime(text, now)
		require.NoError(t, err)
		require.Equal(t, now.Add(-ago), got, text)
	}
	for _, text := range []string{"", "d", "-1h", "-1d", "99999999d", "2026-03-08", "2026-03-08T12:00:00", "yesterday"} {
		_, err := rewind.ParseTime(text, now)
		require.ErrorContains(t, err, "invalid time", text)
	}
}

func TestRefusals(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		_, err := f.CreateBucket(ctx, objects.Bucket{Name: "plain"})
		require.NoError(t, err)
		time.Sleep(time.Hour)
		f.refused(rewind.Request{Bucket: "b", When: "2100-01-01T00:00:00Z"}, "is in the future")
		f.refused(rewind.Request{Bucket: "b", When: "61m"}, "did not exist at")
		f.refused(rewind.Request{Bucket: "b", When: "soon"}, "invalid time")
		f.refused(rewind.Request{Bucket: "none", When: "1m"}, "does not exist")
		f.refused(rewind.Request{Bucket: "plain", When: "1m"}, "never had versioning")
		f.refused(rewind.Request{Bucket: "plain", Into: "new", When: "1m"}, "never had versioning")
		f.refused(rewind.Request{Bucket: "b", Into: "plain", When: "1m"}, "not an unfinished clone")
		require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningSuspended))
		f.refused(rewind.Request{Bucket: "b", When: "1m"}, "is suspended")
		f.run(rewind.Request{Bucket: "b", Into: "new", When: "1m"})
		f.refused(rewind.Request{Bucket: "b", Into: "new", When: "1m"}, "already a finished clone")
	})
}

// overwriteAll writes the keys, and overwrites them a minute later. It returns the first state, and a request for it.
func (f *fixture) overwriteAll(keys ...string) (map[string]string, rewind.Request) {
	for _, key := range keys {
		f.putText(key, "old")
	}
	want := f.state("b")
	time.Sleep(time.Minute)
	for _, key := range keys {
		f.putText(key, "new")
	}
	time.Sleep(time.Second)
	return want, rewind.Request{Bucket: "b", When: "30s"}
}

// beginOneKey begins a job and does its first key.
func (f *fixture) beginOneKey(q rewind.Request) rewind.Job {
	f.stepByKey()
	r := f.runner()
	j, _, err := r.Begin(ctx, q)
	require.NoError(f.t, err)
	j, err = r.Advance(ctx, q, j.ID)
	require.NoError(f.t, err)
	require.Equal(f.t, rewind.Counts{Restored: 1, Bytes: 3}, j.Counts)
	return j
}

func TestTheSameDurationContinuesAJob(t *testing.T) {
	for _, into := range []string{"", "new"} {
		simulate(t, 1000, func(t *testing.T, f *fixture) {
			want, q := f.overwriteAll("1", "2", "3")
			q.Into = into
			first := f.beginOneKey(q)
			time.Sleep(time.Hour)
			f.refused(rewind.Request{Bucket: "b", Into: into, When: "10s"}, "repeat that one")
			f.refused(rewind.Request{Bucket: "b", Into: into, When: q.When, Prefix: "2"}, "repeat that one")
			var written []string
			f.cfg.Store = hooked{f.Cluster, func(key string) { written = append(written, key) }}
			require.Equal(t, first.ID, f.run(q).ID)
			require.Equal(t, []string{"2", "3"}, written)
			require.Equal(t, want, f.state(max(into, "b")))
		})
	}
}

func TestADryRunKnowsTheUnfinishedJob(t *testing.T) {
	for _, into := range []string{"", "new"} {
		simulate(t, 1000, func(t *testing.T, f *fixture) {
			_, q := f.overwriteAll("1", "2", "3")
			q.Into = into
			first := f.beginOneKey(q)
			time.Sleep(time.Hour)
			_, err := f.runner().Preview(ctx, rewind.Request{Bucket: "b", Into: into, When: "10s"}, nil)
			require.ErrorContains(t, err, "repeat that one")
			j, err := f.runner().Preview(ctx, q, nil)
			require.NoError(t, err)
			require.Equal(t, first.At, j.At)
			counts := f.preview(q)
			require.Equal(t, f.run(q).Counts, counts)
		})
	}
}

func TestRestartAbandonsARestore(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		_, q := f.overwriteAll("1", "2")
		want, back := f.state("b"), rewind.Request{Bucket: "b", When: moment(), Restart: true}
		first := f.beginOneKey(q)
		f.run(back)
		require.Equal(t, want, f.state("b"))
		_, err := f.runner().Advance(ctx, q, first.ID)
		require.ErrorContains(t, err, "another job has replaced this one")
	})
}

func TestACloneKnowsItsBucket(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		want, q := f.overwriteAll("1", "2")
		q.Into = "new"
		first := f.beginOneKey(q)
		_, err := f.Delete(ctx, objects.Delete{Bucket: "new", Key: "1"})
		require.NoError(t, err)
		require.NoError(t, f.DeleteBucket(ctx, "new"))
		_, err = f.CreateBucket(ctx, objects.Bucket{Name: "new"})
		require.NoError(t, err)
		f.refused(q, "not an unfinished clone")
		_, err = f.runner().Advance(ctx, q, first.ID)
		require.ErrorContains(t, err, "was deleted")

		require.NoError(t, f.DeleteBucket(ctx, "new"))
		f.run(q)
		require.Equal(t, want, f.state("new"), "the clone starts at the first key again")
		b, err := f.Bucket(ctx, "new")
		require.NoError(t, err)
		require.Equal(t, objects.Bucket{ID: b.ID, Name: "new", Owner: "me", Created: b.Created}, b)
		info, err := f.Head(ctx, "new", "1", "")
		require.NoError(t, err)
		require.Greater(t, time.Since(info.Modified), time.Minute)
	})
}

func TestWritesOfClientsAreKept(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		f.putParts("5 parts", checksum.None, noise(1, 2000))
		f.putText("6 deleted", "old")
		_, q := f.overwriteAll("1 first", "2 before the listing", "3 after the listing")
		f.putText("4 added", "new")
		f.putText("5 parts", "new")
		f.delete("6 deleted", "")
		f.beginOneKey(q)
		f.putText("2 before the listing", "client")
		f.cfg.Store = hooked{f.Cluster, func(key string) { f.putText(key, "client") }}
		require.Equal(t, rewind.Counts{Restored: 1, Bytes: 3, Skipped: 5}, f.run(q).Counts)
		state := f.state("b")
		for key, v := range state {
			require.Equal(t, key != "1 first", v == state["2 before the listing"], key)
		}
		require.Len(t, state, 6)
		require.Empty(t, f.uploads("b"))
	})
}

func TestTwoGatewaysAddEachVersionOnce(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		for i := range 10 {
			f.putParts(fmt.Sprint(i), checksum.None, noise(i, 2000))
		}
		want, q := f.state("b"), rewind.Request{Bucket: "b", When: moment()}
		for i := range 20 {
			f.putText(fmt.Sprint(i), "new")
		}
		j, _, err := f.runner().Begin(ctx, q)
		require.NoError(t, err)
		f.cfg.Store = hooked{f.Cluster, func(string) { time.Sleep(time.Millisecond) }}
		var wg sync.WaitGroup
		for _, r := range []*rewind.Runner{f.runner(), f.runner()} {
			wg.Go(func() {
				for done := false; !done; {
					got, err := r.Advance(ctx, q, j.ID)
					done = got.Done || err != nil && objects.KindOf(err) != objects.KindConflict
				}
			})
		}
		wg.Wait()
		j, err = f.runner().Advance(ctx, q, j.ID)
		require.NoError(t, err)
		require.Equal(t, rewind.Counts{Restored: 10, Bytes: 20000, Deleted: 10}, j.Counts)
		require.Equal(t, want, f.state("b"))
		require.Len(t, f.versions(), 50)
		require.Empty(t, f.uploads("b"))
	})
}

func TestASuspensionDuringARestoreRemovesNoVersion(t *testing.T) {
	for _, existed := range []bool{false, true} {
		simulate(t, 1000, func(t *testing.T, f *fixture) {
			if existed {
				f.putText("key", "old")
			}
			q := rewind.Request{Bucket: "b", When: moment()}
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningSuspended))
			f.putText("key", "the null version")
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
			want := f.state("b")
			f.cfg.Store = hooked{f.Cluster, func(string) { _ = f.SetVersioning(ctx, "b", objects.VersioningSuspended) }}
			f.refused(q, "is suspended")
			require.Equal(t, want, f.state("b"))
		})
	}
}

func TestLockedBuckets(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		require.NoError(t, f.SetBucketLock(ctx, "b", objects.BucketLock{Enabled: true, Mode: objects.Compliance, Days: 1}))
		f.put("held", noise(1, 2000), objects.Meta{Lock: objects.Lock{Hold: objects.HoldOn}})
		want, q := f.overwriteAll("key")
		f.delete("held", "")
		f.putText("added", "new")
		f.run(q)
		require.Equal(t, want, f.state("b"))
		info, err := f.Head(ctx, "b", "held", "")
		require.NoError(t, err)
		require.Equal(t, objects.Lock{Retention: objects.Retention{Mode: objects.Compliance, Until: info.Modified.Add(24 * time.Hour)}}, info.Meta.Lock)
		q.Into = "new"
		f.run(q)
		require.Equal(t, want, f.state("new"))
	})
}

func TestLostVersionsDoNotStopAJob(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		f.putParts("damaged", checksum.None, noise(1, 500))
		f.mem.RemoveChunk(f.mem.ChunkIDs()[0])
		expiring := f.putText("expiring", "old")
		f.putText("intact", "old")
		q := rewind.Request{Bucket: "b", Into: "new", When: moment()}
		f.cfg.Store = hooked{f.Cluster, func(key string) {
			_, _ = f.Delete(ctx, objects.Delete{Bucket: "b", Key: key, Version: expiring.VersionID})
		}}
		j := f.run(q)
		require.Equal(t, rewind.Counts{Restored: 1, Bytes: 3, Failed: 2}, j.Counts)
		require.Contains(t, j.Failures[0].Reason, "data that no longer exists")
		require.Contains(t, j.Failures[1].Reason, "no such version")
		require.Empty(t, f.uploads("new"))
	})
}

func TestASlowObjectOutlastsRequests(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		want, q := f.overwriteAll("1", "2", "3")
		f.cfg.Page, f.cfg.Store = 10, hooked{f.Cluster, func(string) { time.Sleep(45 * time.Second) }}
		r, began := f.runner(), time.Now()
		j, _, err := r.Begin(ctx, q)
		requests := 0
		for ; err == nil && !j.Done; requests++ {
			j, err = r.Advance(ctx, q, j.ID)
		}
		require.NoError(t, err)
		require.Equal(t, 5, requests)
		require.Less(t, time.Since(began), 46*time.Second, "keys are restored at the same time")
		require.Equal(t, want, f.state("b"))
	})
}
