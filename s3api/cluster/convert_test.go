package cluster_test

import (
	"bytes"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/lifecycle"
	"catena/chain/tablet"
	"catena/objectd/expiry"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

func (f *fixture) unconverted() []tablet.NamedVersion {
	f.t.Helper()
	page, err := f.Unconverted(ctx, "b", "", nil)
	require.NoError(f.t, err)
	return page.Versions
}

func (f *fixture) setClass(key, class string) {
	f.t.Helper()
	changed, err := f.SetStorageClass(ctx, "b", key, "", class)
	require.NoError(f.t, err)
	require.True(f.t, changed)
}

// convertDuring converts a blob of the first waiting version, and calls race once it has read some bytes.
func (f *fixture) convertDuring(race func()) error {
	f.t.Helper()
	race = sync.OnceFunc(race)
	_, err := f.Convert(ctx, "b", f.unconverted()[0], func(int) error { race(); return nil })
	return err
}

func (f *fixture) convertAll() {
	f.t.Helper()
	for len(f.unconverted()) > 0 {
		require.NoError(f.t, f.convertDuring(func() {}))
	}
}

func TestConversionInBothDirections(t *testing.T) {
	f := newFixture(t, withCoding(false))
	f.put("single", large)
	f.putParts("parts", fullPart, large)
	f.copyAs("parts", "twin", "")
	for key, want := range map[string][]byte{"single": large, "parts": slices.Concat(fullPart, large), "twin": slices.Concat(fullPart, large)} {
		before, err := f.Head(ctx, "b", key, "")
		require.NoError(t, err)
		parts := f.parts(key)
		f.setClass(key, ia)
		f.stored(key, "", chain.Code{})
		f.convertAll()
		f.stored(key, ia, chain.DefaultCode)
		f.same(key, want)

		f.setClass(key, standard)
		f.mem.SetGroupDown(true)
		f.convertAll()
		f.mem.SetGroupDown(false)
		f.stored(key, "", chain.Code{})
		f.same(key, want)
		after, err := f.Head(ctx, "b", key, "")
		require.NoError(t, err)
		require.Equal(t, before, after)
		require.Equal(t, parts, f.parts(key))
	}
}

func TestConversionRewritesOnlyPartsThatNeedIt(t *testing.T) {
	f := newFixture(t, withCoding(true))
	f.failAt(clustertest.StepSeal, func(h data.Header) bool { return int(h.Size) == len(fullPart)%400_000 })
	f.putParts("k", fullPart, large)
	f.mem.SetFault(nil)
	before := f.mem.Written()
	f.convertAll()
	require.EqualValues(t, len(fullPart), f.mem.Written()-before)
	f.stored("k", ia, chain.DefaultCode)
}

// replaceWithMarker replaces the null version of k with a delete marker of the same id.
func (f *fixture) replaceWithMarker() {
	require.NoError(f.t, f.SetVersioning(ctx, "b", objects.VersioningSuspended))
	_, err := f.Delete(ctx, objects.Delete{Bucket: "b", Key: "k"})
	require.NoError(f.t, err)
}

func TestConversionThatLosesLeavesNoChunks(t *testing.T) {
	for name, tc := range map[string]struct {
		race func(*fixture)
		want error
	}{
		"overwrite":   {func(f *fixture) { f.put("k", nil) }, cluster.ErrSuperseded},
		"delete":      {func(f *fixture) { _, _ = f.Delete(ctx, objects.Delete{Bucket: "b", Key: "k"}) }, cluster.ErrSuperseded},
		"null marker": {(*fixture).replaceWithMarker, cluster.ErrSuperseded},
		"other class": {func(f *fixture) { f.setClass("k", standard) }, cluster.ErrSuperseded},
		"no group":    {func(f *fixture) { f.mem.SetGroupDown(true) }, cluster.ErrNoGroup},
	} {
		f := newFixture(t, withCoding(false))
		f.put("k", large)
		f.setClass("k", ia)
		chunks := f.mem.ChunkIDs()
		require.ErrorIs(t, f.convertDuring(func() { tc.race(f) }), tc.want, name)
		require.Equal(t, chunks, f.mem.ChunkIDs(), name)
	}
}

func TestConversionVerifiesTheBytes(t *testing.T) {
	f := newFixture(t, withCoding(false))
	wrong := newBody(large)
	wrong.r = bytes.NewReader(fullPart[:len(large)])
	_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, wrong)
	require.NoError(t, err)
	f.setClass("k", ia)
	chunks := f.mem.ChunkIDs()
	f.kind(objects.KindDamaged, f.convertDuring(func() {}))
	require.Equal(t, chunks, f.mem.ChunkIDs())
}

// convertAndRemove converts k, and removes its old chunks as if their grace had ended.
func (f *fixture) convertAndRemove() {
	old := f.mem.ChunkIDs()
	f.setClass("k", ia)
	f.convertAll()
	require.NoError(f.t, f.mem.Remove(ctx, 0, old))
}

func TestReaderContinuesInConvertedParts(t *testing.T) {
	f := newFixture(t, withCoding(false))
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	f.putParts("k", fullPart, large)
	o, err := f.Get(ctx, "b", "k", "")
	require.NoError(t, err)
	defer o.Close()
	r, err := o.Range(ctx, 0, o.Info().Size)
	require.NoError(t, err)
	defer r.Close()
	f.convertAndRemove()
	f.put("k", nil)
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(slices.Concat(fullPart, large), got))
}

func TestCopyRestartsAfterAConversion(t *testing.T) {
	f := newFixture(t, withCoding(false))
	f.put("k", large)
	convert := sync.OnceFunc(f.convertAndRemove)
	f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, _ data.Header) (error, bool) {
		if s == clustertest.StepClone {
			convert()
		}
		return nil, false
	})
	f.copyAs("k", "twin", "")
	f.stored("twin", "", chain.Code{})
	f.same("twin", large)
}

func TestLifecycleRuleConvertsToTheCodeOfTheBucket(t *testing.T) {
	clock, cfg := &manualExpiry{}, cluster.Config{}
	withCoding(false)(&cfg)
	b, mem := clustertest.NewBackend(clustertest.Config{Now: clock.Now}, withCoding(false))
	f := &fixture{t: t, Cluster: b, mem: mem}
	_, err := f.CreateBucket(ctx, objects.Bucket{Name: "b"})
	require.NoError(t, err)
	require.NoError(t, f.SetBucketCoding(ctx, "b", tablet.BucketCoding{Code: otherCode}))
	rules := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: "r", Enabled: true, Transition: &lifecycle.Transition{Days: 1}}}})
	require.NoError(t, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: lifecycle.SettingName, Value: rules, NeedsCode: true}))
	f.put("k", large)
	clock.worker, err = expiry.New(expiry.Config{Index: mem, Tablets: mem.Tablets, Coding: cfg.Coding, Now: clock.Now})
	require.NoError(t, err)
	clock.NextDay(t)
	require.Empty(t, f.unconverted())
	clock.NextDay(t)
	f.convertAll()
	f.stored("k", ia, otherCode)
}

func TestATransitionDoesNothingOnceTheLastCodeIsLeft(t *testing.T) {
	clock := &manualExpiry{}
	b, mem := clustertest.NewBackend(clustertest.Config{Now: clock.Now}, withCoding(false))
	f := &fixture{t: t, Cluster: b, mem: mem}
	_, err := f.CreateBucket(ctx, objects.Bucket{Name: "b"})
	require.NoError(t, err)
	require.NoError(t, f.SetBucketCoding(ctx, "b", tablet.BucketCoding{Code: otherCode}))
	rules := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: "r", Enabled: true, Transition: &lifecycle.Transition{Days: 1}}}})
	require.NoError(t, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: lifecycle.SettingName, Value: rules, NeedsCode: true}))
	f.put("k", large)
	leaving := chain.Coding{Codes: []chain.Code{otherCode}, Leaving: []chain.Code{otherCode}, Fence: 1}
	for _, coding := range []chain.Coding{leaving, {Fence: 1}} {
		clock.worker, err = expiry.New(expiry.Config{Index: mem, Tablets: mem.Tablets, Coding: func() chain.Coding { return coding }, Now: clock.Now})
		require.NoError(t, err)
		clock.NextDay(t)
		clock.NextDay(t)
		require.Empty(t, clock.worker.Status().Error)
		require.Empty(t, f.unconverted())
	}
}
