package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// versionIDs returns the ids of all versions of the keys with a prefix.
func (f *fixture) versionIDs(prefix string) (ids []string) {
	f.t.Helper()
	for l := (objects.ListVersions{Bucket: "b", Prefix: prefix, Max: 1000}); ; {
		page, err := f.ListVersions(ctx, l)
		require.NoError(f.t, err)
		for _, v := range page.Versions {
			ids = append(ids, v.VersionID)
		}
		if l.AfterKey, l.AfterVersion = page.NextKey, page.NextVersion; l.AfterKey == "" {
			return ids
		}
	}
}

// another returns the fixture with a new gateway that has the bucket in its cache.
func (f *fixture) another(opts ...func(*cluster.Config)) *fixture {
	f.t.Helper()
	other := &fixture{t: f.t, Cluster: newGateway(f.t, f.mem, opts...), mem: f.mem}
	_, err := other.List(ctx, objects.List{Bucket: "b", Max: 1})
	require.NoError(f.t, err)
	return other
}

// A gateway that has missed a change of versioning or object lock must not replace or remove what is now protected.
func TestStaleGatewayFollowsVersioning(t *testing.T) {
	f := newFixture(t)
	f.put("k", []byte("null"))
	writer, deleter, reader, suspended := f.another(), f.another(), f.another(), f.another()
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))

	first := writer.put("k", noise(1, 5000))
	require.True(t, first.Versioned)
	marker, err := deleter.Delete(ctx, objects.Delete{Bucket: "b", Key: "k"})
	require.NoError(t, err)
	require.Equal(t, []string{marker.VersionID, first.VersionID, "null"}, f.versionIDs("k"))
	info, err := reader.Head(ctx, "b", "k", "null")
	require.NoError(t, err)
	require.True(t, info.Versioned)

	require.NoError(t, suspended.SetVersioning(ctx, "b", objects.VersioningSuspended))
	require.Equal(t, "null", writer.put("k", []byte("new null")).VersionID)
	require.Equal(t, []string{"null", marker.VersionID, first.VersionID}, f.versionIDs("k"))

	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	require.NoError(t, f.SetBucketLock(ctx, "b", objects.BucketLock{Enabled: true, Mode: objects.Compliance, Days: 1}))
	locked := suspended.put("k", []byte("locked"))
	_, err = deleter.Delete(ctx, objects.Delete{Bucket: "b", Key: "k", Version: locked.VersionID, Bypass: true})
	f.kind(objects.KindLocked, err)
	_, err = writer.Put(ctx, objects.Put{Bucket: "b", Key: "held", Meta: objects.Meta{Lock: objects.Lock{Hold: objects.HoldOn}}}, newBody(nil))
	require.NoError(t, err)
	require.Len(t, f.versionIDs("k"), 4)
}

// A change can stop after the record and before the last tablet. Once Bucket reports it, it must hold in every tablet, also for
// gateways with the old generation.
func TestBucketCompletesAnInterruptedChange(t *testing.T) {
	lock := objects.BucketLock{Enabled: true, Mode: objects.Compliance, Days: 1}
	for _, locks := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			halfDone := 0
			for n, done := 0, false; !done; n++ {
				f := newFixture(t)
				f.mem.Split(owner(f.bucketID(), "h"))
				f.mem.Split(owner(f.bucketID(), "p"))
				change := func(c *cluster.Cluster) error { return c.SetVersioning(ctx, "b", objects.VersioningEnabled) }
				if locks {
					require.NoError(t, change(f.Cluster))
					change = func(c *cluster.Cluster) error { return c.SetBucketLock(ctx, "b", lock) }
				}
				stale := map[string]*fixture{"a": f.another(), "k": f.another(), "z": f.another()}
				done = interrupted(f, n, change)
				b, err := f.Bucket(ctx, "b")
				require.NoError(t, err)
				changed := b.Versioning == objects.VersioningEnabled && b.Lock.Enabled == locks
				require.Equal(t, n > 0, changed)
				if changed && !done {
					halfDone++
				}
				for key, gateway := range stale {
					info, err := f.Head(ctx, "b", key, gateway.put(key, nil).VersionID)
					require.NoError(t, err)
					require.Equal(t, b.Versioning == objects.VersioningEnabled, info.VersionID != "null", "%s after %d commands", key, n)
					require.Equal(t, b.Lock.Mode, info.Meta.Lock.Retention.Mode, "%s after %d commands", key, n)
				}
			}
			require.Equal(t, 3, halfDone, "once before each tablet")
		})
	}
}

// Regression: a tablet that was down took down all later tablets of the bucket.
func TestARequestCompletesAnInterruptedChangeAsFarAsItCan(t *testing.T) {
	for _, staysDown := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.mem.Split(owner(f.bucketID(), "m"))
			stale, isDown := f.another(), true
			f.mem.Fate = func(c tablet.Command) clustertest.Fate {
				if isDown && !c.Bucket.IsZero() && c.Key < "m" {
					return clustertest.Refused
				}
				return clustertest.Arrives
			}
			f.kind(objects.KindUnknown, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
			_, err := f.Bucket(ctx, "b") // the gateway learns the new generation
			f.kind(objects.KindUnavailable, err)
			isDown = staysDown
			require.NotContains(t, []string{"", "null"}, f.put("z", nil).VersionID)
			if !staysDown {
				require.NotContains(t, []string{"", "null"}, stale.put("a", nil).VersionID)
			}
		})
	}
}

// A tablet refuses AskBucket during a split. Regression: a deletion began anyway, and the bucket was down until the split ended.
func TestNoChangeOfABucketBeginsDuringASplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.mem.Split(owner(f.bucketID(), "m"))
		f.mem.OnQuery = func(q tablet.Query) error {
			if _, ok := q.Ask.(tablet.AskBucket); ok && q.Key == "m" {
				return errors.New("the tablet is splitting")
			}
			return nil
		}
		before := f.mem.Arrived("SetRecord")
		require.Error(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
		require.Error(t, f.DeleteBucket(ctx, "b"))
		require.Equal(t, before, f.mem.Arrived("SetRecord"))
	})
}

// Before the upgrade, tablets may run a release that knows none of the new commands, queries and rows.
func TestNothingNewIsSentBeforeTheUpgrade(t *testing.T) {
	f := newFixture(t, func(c *cluster.Config) { c.VersionsAllowed = func() bool { return false } })
	f.put("a", nil)
	f.put("k", nil)
	f.mem.OnQuery = func(q tablet.Query) error {
		switch q.Ask.(type) {
		case tablet.AskVersions, tablet.AskUsage:
			t.Errorf("a query was sent: %T", q.Ask)
		}
		return nil
	}
	f.mem.Fate = func(c tablet.Command) clustertest.Fate {
		t.Errorf("a command was sent: %T", c.Action)
		return clustertest.Arrives
	}
	f.kind(objects.KindNeedsUpgrade, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	f.kind(objects.KindNeedsUpgrade, f.SetBucketLock(ctx, "b", objects.BucketLock{Enabled: true}))
	f.kind(objects.KindNeedsUpgrade, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: "n", Value: []byte("v")}))
	f.kind(objects.KindNeedsUpgrade, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: "n"}))
	_, err := f.CreateBucket(ctx, objects.Bucket{Name: "new", Versioning: objects.VersioningEnabled})
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.Update(ctx, objects.Update{Bucket: "b", Key: "k", SetTags: true, Tags: []objects.Tag{{Key: "x"}}})
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.Usage(ctx, "b")
	f.kind(objects.KindNeedsUpgrade, err)
	_, err = f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Lock: objects.Lock{Hold: objects.HoldOn}}}, newBody(nil))
	f.kind(objects.KindNoObjectLock, err)
	s, err := f.Setting(ctx, "b", "n")
	require.NoError(t, err)
	require.Equal(t, objects.Setting{Bucket: s.Bucket}, s)
	page, err := f.ListVersions(ctx, objects.ListVersions{Bucket: "b", Max: 1})
	require.NoError(t, err)
	require.Equal(t, []string{"a", "null"}, []string{page.NextKey, page.NextVersion})
	require.Equal(t, []string{"null", "null"}, f.versionIDs(""))
	f.kind(objects.KindBucketNotEmpty, f.DeleteBucket(ctx, "b"))
}

// A gateway can learn of the upgrade later than others. It must not take a bucket with only noncurrent versions for empty.
func TestGatewayThatMissedTheUpgradeSeesVersions(t *testing.T) {
	f := newFixture(t)
	late := f.another(func(c *cluster.Config) { c.VersionsAllowed = func() bool { return false } })
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	info := f.put("k", nil)
	marker, err := f.Delete(ctx, objects.Delete{Bucket: "b", Key: "k"})
	require.NoError(t, err)
	require.Equal(t, []string{marker.VersionID, info.VersionID}, late.versionIDs(""))
	f.kind(objects.KindBucketNotEmpty, late.DeleteBucket(ctx, "b"))
}

// Changes of tags and locks, and moves between the current row and version rows, keep the bytes where they are.
func TestVersionsAndTagsCopyNoBytes(t *testing.T) {
	for name, size := range map[string]int{"inline": 1000, "extents": 250_000, "manifest": 2_000_000, "multipart": 250_000} {
		t.Run(name, func(t *testing.T) {
			f, want := newFixture(t), noise(1, size)
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
			require.NoError(t, f.SetBucketLock(ctx, "b", objects.BucketLock{Enabled: true}))
			if name == "multipart" {
				id, parts := f.upload("k", want)
				_, err := f.complete("k", id, parts)
				require.NoError(t, err)
			} else {
				f.put("k", want)
			}
			id, chunks, logged := f.versionIDs("k")[0], f.mem.ChunkIDs(), f.mem.InlineWritten()
			update := func(u objects.Update) {
				u.Bucket, u.Key, u.Version = "b", "k", id
				_, err := f.Update(ctx, u)
				require.NoError(t, err)
			}
			update(objects.Update{SetTags: true, Tags: []objects.Tag{{Key: "state", Value: "current"}}})
			newer := f.put("k", nil)
			update(objects.Update{SetTags: true, Tags: []objects.Tag{{Key: "state", Value: "noncurrent"}}})
			update(objects.Update{Hold: objects.HoldOn})
			_, err := f.Delete(ctx, objects.Delete{Bucket: "b", Key: "k", Version: newer.VersionID})
			require.NoError(t, err)
			f.same("k", want)
			require.Equal(t, chunks, f.mem.ChunkIDs())
			require.Equal(t, logged, f.mem.InlineWritten())
			require.Equal(t, name == "inline", logged > 0)
		})
	}
}

// Each delete moves a row with all its headers, so that 1,000 of them need several entries.
func TestDeleteManyWithTheLargestHeaders(t *testing.T) {
	longtest.Skip(t)
	f := newFixture(t)
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	meta := objects.Meta{User: map[string]string{"u": strings.Repeat("u", 2000)}, Headers: objects.Headers{ContentDisposition: strings.Repeat("d", 8000)}}
	for i := range 10 {
		meta.Tags = append(meta.Tags, objects.Tag{Key: strings.Repeat("𝄞", 127) + fmt.Sprint(i), Value: strings.Repeat("𝄞", 256)})
	}
	dels := make([]objects.Delete, 1000)
	for i := range dels {
		dels[i].Key = fmt.Sprintf("%01024d", i)
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: dels[i].Key, Meta: meta}, newBody([]byte("x")))
		require.NoError(t, err)
	}
	// The first round adds markers. The second removes them, which moves the rows back.
	for _, want := range []objects.Usage{{Versions: 1000, VersionBytes: 1000, Markers: 1000}, {Objects: 1000, Bytes: 1000}} {
		before := f.mem.Arrived("DeleteMany")
		results, err := f.DeleteMany(ctx, "b", dels)
		require.NoError(t, err)
		require.Greater(t, f.mem.Arrived("DeleteMany"), before+1)
		for i, r := range results {
			require.NoError(t, r.Err)
			require.True(t, r.Existed && r.Marker)
			dels[i].Version = r.VersionID
		}
		got, err := f.Usage(ctx, "b")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// No listing returns a version inside a common prefix as its position, but a client can name one.
func TestPositionInsideACommonPrefix(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	f.put("a/1", nil)
	l := objects.ListVersions{Bucket: "b", Delimiter: "/", AfterKey: "a/1", AfterVersion: f.put("a/1", nil).VersionID, Max: 9}
	page, err := f.ListVersions(ctx, l)
	require.NoError(t, err)
	require.Zero(t, page)
	f.put("a/2", nil)
	page, err = f.ListVersions(ctx, l)
	require.NoError(t, err)
	require.Equal(t, objects.VersionPage{Prefixes: []string{"a/"}}, page)
}

// A default retention in years must not end before the calendar's, whichever leap days it includes.
func TestDefaultRetentionInYears(t *testing.T) {
	for _, years := range []int{1, 4, 5, 100} {
		for start := 2027; start < 2031; start++ {
			now := time.Date(start, 2, 1, 0, 0, 0, 0, time.UTC)
			c, _ := clustertest.NewBackend(clustertest.Config{Now: func() time.Time { return now }})
			lock := objects.BucketLock{Enabled: true, Mode: objects.Compliance, Years: years}
			_, err := c.CreateBucket(ctx, objects.Bucket{Name: "b", Versioning: objects.VersioningEnabled, Lock: lock})
			require.NoError(t, err)
			_, err = c.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, newBody(nil))
			require.NoError(t, err)
			info, err := c.Head(ctx, "b", "k", "")
			require.NoError(t, err)
			want := now.AddDate(years, 0, 0)
			require.WithinRange(t, info.Meta.Lock.Retention.Until, want, want.Add(2*day))
		}
	}
}
