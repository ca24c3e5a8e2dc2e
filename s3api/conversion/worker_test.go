package conversion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// fakeBackend has one bucket with versions of 1 MiB, and returns one of them in each page.
type fakeBackend struct {
	mu      sync.Mutex
	waiting []string
	errs    map[string]error
}

func (b *fakeBackend) AllBuckets(context.Context) (map[string]tablet.Record, error) {
	return map[string]tablet.Record{"b": {ID: chain.BucketID{1}}}, nil
}

func (b *fakeBackend) Unconverted(_ context.Context, _, _ string, from []byte) (page tablet.UnconvertedResult, err error) {
	if i := slices.IndexFunc(b.waiting, func(key string) bool { return key > string(from) }); i >= 0 {
		page.Versions, page.Next = []tablet.NamedVersion{{Key: b.waiting[i]}}, []byte(b.waiting[i])
	}
	return page, nil
}

func (b *fakeBackend) Convert(_ context.Context, _ string, v tablet.NamedVersion, pace func(int) error) (bool, error) {
	b.mu.Lock()
	err := b.errs[v.Key]
	b.mu.Unlock()
	if err != nil {
		return false, err
	}
	b.waiting = slices.DeleteFunc(b.waiting, func(key string) bool { return key == v.Key })
	return true, pace(1 << 20)
}

func start(t *testing.T, errs map[string]error, keys ...string) (*Worker, *fakeBackend) {
	b := &fakeBackend{waiting: keys, errs: errs}
	w, err := New(Config{Backend: b, Tablets: func() []chain.Tablet { return []chain.Tablet{{}} }, BytesPerSecond: 1 << 20})
	require.NoError(t, err)
	go w.Run(t.Context())
	return w, b
}

func TestRateIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := start(t, nil, "a", "b", "c", "d")
		time.Sleep(w.cfg.Every + 2500*time.Millisecond)
		require.EqualValues(t, 2, w.Counts().Versions)
		time.Sleep(2 * time.Second)
		require.Equal(t, Counts{Versions: 4, Bytes: 4 << 20}, w.Counts())
	})
}

func TestFailingVersionBacksOffAndBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := start(t, map[string]error{"a": errors.New("damaged")}, "a", "b")
		time.Sleep(10 * time.Minute)
		require.EqualValues(t, 1, w.Counts().Versions)
		require.InDelta(t, 8, w.Counts().Failures, 1)
	})
}

// The status advised to delete intact files, because a full disk had refused their conversion.
func TestAFullDiskIsNoFailureOfAVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := start(t, map[string]error{"a": &objects.Error{Kind: objects.KindFull}, "b": &objects.Error{Kind: objects.KindDamaged}}, "a", "b")
		time.Sleep(10 * time.Minute)
		require.Len(t, w.Failures(), 1)
		require.Equal(t, "b", w.Failures()[0].Key)
	})
}

func TestWorkResumesSoonAfterGroupsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := start(t, map[string]error{"a": cluster.ErrNoGroup}, "a")
		time.Sleep(10 * time.Minute)
		b.mu.Lock()
		clear(b.errs)
		b.mu.Unlock()
		time.Sleep(5 * time.Second)
		require.Equal(t, Counts{Versions: 1, Bytes: 1 << 20}, w.Counts())
	})
}

// endlessBackend has one big bucket and some small ones, whose backlogs never end. Each blob has 1 MiB.
type endlessBackend struct {
	// pageSize and blobs are the number of versions in a page of the bucket "big", and the number of blobs in each of them.
	pageSize, blobs int64
	// smallBuckets is the number of small buckets. Their owner is "".
	smallBuckets int
	bigOwner     string
	// big and small count the converted blobs. A small bucket has one page, with ten versions of one blob.
	big, small atomic.Int64
}

func (b *endlessBackend) AllBuckets(context.Context) (map[string]tablet.Record, error) {
	buckets := map[string]tablet.Record{"big": {ID: chain.BucketID{1}, Owner: b.bigOwner}}
	for i := range b.smallBuckets {
		buckets[fmt.Sprint("small", i)] = tablet.Record{ID: chain.BucketID{2, byte(i)}}
	}
	return buckets, nil
}

func (b *endlessBackend) Unconverted(_ context.Context, bucket, _ string, from []byte) (page tablet.UnconvertedResult, err error) {
	for i := range cmp.Or(map[string]int64{"big": b.pageSize}[bucket], 10) {
		page.Versions = append(page.Versions, tablet.NamedVersion{Key: fmt.Sprint(len(from), i)})
	}
	if bucket == "big" && len(from) < 50 {
		page.Next = make([]byte, len(from)+1)
	}
	return page, nil
}

func (b *endlessBackend) Convert(_ context.Context, bucket string, _ tablet.NamedVersion, pace func(int) error) (bool, error) {
	if bucket == "big" {
		return b.big.Add(1)%b.blobs == 0, pace(1 << 20)
	}
	b.small.Add(1)
	return true, pace(1 << 20)
}

func TestOwnersAndTheirBucketsShareTheRate(t *testing.T) {
	for name, b := range map[string]*endlessBackend{
		"long pages":                 {pageSize: 100, blobs: 1, smallBuckets: 1},
		"a huge version":             {pageSize: 1, blobs: 10_000, smallBuckets: 1},
		"an owner with many buckets": {pageSize: 100, blobs: 1, smallBuckets: 30, bigOwner: "other"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, err := New(Config{Backend: b, Tablets: func() []chain.Tablet { return []chain.Tablet{{}} }, BytesPerSecond: 1 << 20})
			require.NoError(t, err)
			go w.Run(t.Context())
			time.Sleep(10 * time.Minute)
			require.InDelta(t, 280, b.big.Load(), 15, name)
			require.InDelta(t, 280, b.small.Load(), 15, name)
		})
	}
}
