package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

var (
	largeKeys  = flag.Int("keys", 3_000_000, "number of keys in BenchmarkLargeBucket")
	largeDir   = flag.String("keep", "", "directory in which BenchmarkLargeBucket and BenchmarkManyObjects keep their stores; later runs do not fill them again")
	largeCache = flag.String("index-cache", "", "--index-cache of the servers in BenchmarkLargeBucket and BenchmarkManyObjects (default: that of the server)")
	largeSplit = flag.String("split-size", "", "--split-size of the same servers; fewer splits make a fill cheaper")
)

const largeBucket, largeWriters = "large", 64

type bucketShape struct{ stores, objectSize int }

// growingBucket is a server with one bucket, and a model of that. Its clients never retry.
type growingBucket struct {
	bucketShape
	srv    *harness.Server
	s3     *minio.Core
	writer load.Gateway
	// acked has, for each key, 0 before its PUT, -1 during it, and afterwards the value of acks.
	acked []atomic.Int64
	acks  atomic.Int64
}

func newGrowingBucket(b *testing.B, name string, shape bucketShape, keys int) *growingBucket {
	bin, err := binary()
	require.NoError(b, err)
	o, root := harness.Options{Binary: bin, ReadyWithin: 2 * time.Minute}, filepath.Join(cmp.Or(*largeDir, b.TempDir()), name)
	if *largeCache != "" {
		o.Args = []string{"--index-cache", *largeCache}
	}
	if *largeSplit != "" {
		o.Args = append(o.Args, "--split-size", *largeSplit)
	}
	for i := range shape.stores {
		o.Dirs = append(o.Dirs, filepath.Join(root, fmt.Sprint("d", i)))
	}
	srv, err := harness.Start(b.Context(), o)
	require.NoError(b, err)
	g := &growingBucket{bucketShape: shape, srv: srv, acked: make([]atomic.Int64, keys)}
	b.Cleanup(func() { g.srv.Kill() }) // a restart replaces g.srv
	transport := &http.Transport{MaxIdleConnsPerHost: 2 * largeWriters}
	g.s3, err = minio.NewCore(srv.S3, &minio.Options{
		Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1", MaxRetries: 1, Transport: transport,
	})
	require.NoError(b, err)
	g.writer = load.Gateway{Address: srv.S3, AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Transport: transport}
	return g
}

// fillUnlessKept creates and fills the bucket. If an earlier run has left it, the model expects all keys.
func (g *growingBucket) fillUnlessKept(b *testing.B) {
	kept, err := g.s3.BucketExists(b.Context(), largeBucket)
	require.NoError(b, err)
	if !kept {
		require.NoError(b, g.writer.MakeBucket(b.Context(), largeBucket))
		g.fill(b)
		return
	}
	g.expectAllKeys()
}

func (g *growingBucket) expectAllKeys() {
	for n := range g.acked {
		g.acked[n].Store(g.acks.Add(1))
	}
}

func numberedKey(n int) string { return fmt.Sprintf("%08d", n) }

// content returns the key, padded with bytes that cannot be compressed.
func (g *growingBucket) content(n int) []byte {
	b := append(make([]byte, 0, g.objectSize), numberedKey(n)...)
	for random := rand.NewPCG(uint64(n), 0); len(b) < g.objectSize; {
		b = append(b, byte(random.Uint64()))
	}
	return b
}

func (g *growingBucket) put(ctx context.Context, n int) error {
	return g.writer.Put(ctx, largeBucket+"/"+numberedKey(n), g.content(n))
}

func (g *growingBucket) get(ctx context.Context, n int) error {
	body, _, _, err := g.s3.GetObject(ctx, largeBucket, numberedKey(n), minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	if got, err := io.ReadAll(body); !bytes.Equal(got, g.content(n)) {
		return errors.Join(fmt.Errorf("key %d has the content %q", n, got), err)
	}
	return nil
}

// page sends the request of minio-go, but does not decode the response. That would take several times as long as the request, and the
// server's timers would meanwhile add to its CPU time.
func (g *growingBucket) page(ctx context.Context, n int) error {
	const query = "?encoding-type=url&fetch-owner=true&list-type=2&max-keys=1000&start-after="
	body, err := g.writer.Get(ctx, largeBucket+query+numberedKey(min(n, len(g.acked)-1001)))
	if keys := bytes.Count(body, []byte("<Key>")); err == nil && keys != 1000 {
		return fmt.Errorf("the page after key %d has %d keys", n, keys)
	}
	return err
}

// checkListing lists the bucket, with a pause between pages. Each page must be in order, have no key that was never sent, and
// skip none that was acknowledged before its request.
func (g *growingBucket) checkListing(pause func()) error {
	for token, next := "", 0; ; pause() {
		acks := g.acks.Load()
		page, err := g.s3.ListObjectsV2(largeBucket, "", "", token, "", 1000)
		for _, o := range page.Contents {
			n, _ := strconv.Atoi(o.Key)
			if n < next || g.acked[n].Load() == 0 {
				return fmt.Errorf("the listing has %q after key %d", o.Key, next-1)
			}
			err, next = errors.Join(err, g.checkGap(next, n, acks)), n+1
		}
		if token = page.NextContinuationToken; err != nil {
			return err
		}
		if !page.IsTruncated {
			return g.checkGap(next, len(g.acked), acks)
		}
	}
}

func (g *growingBucket) checkGap(from, to int, acks int64) error {
	for n := from; n < to; n++ {
		if at := g.acked[n].Load(); at > 0 && at <= acks {
			return fmt.Errorf("the listing lacks key %d", n)
		}
	}
	return nil
}

// fill writes all keys in random order, and lists the bucket meanwhile.
func (g *growingBucket) fill(b *testing.B) {
	ctx, end := context.WithCancelCause(b.Context())
	var writers, lister sync.WaitGroup
	var listErr error
	listings, slowest := 0, make([]time.Duration, largeWriters)
	lister.Go(func() {
		for ; ctx.Err() == nil && listErr == nil; listings++ {
			listErr = g.checkListing(func() {
				if ctx.Err() == nil {
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		end(listErr)
	})
	order := rand.Perm(len(g.acked))
	for w := range largeWriters {
		writers.Go(func() {
			for i := w; i < len(order); i += largeWriters {
				n, began := order[i], time.Now()
				g.acked[n].Store(-1)
				if err := g.put(ctx, n); err != nil {
					end(err)
					return
				}
				g.acked[n].Store(g.acks.Add(1))
				slowest[w] = max(slowest[w], time.Since(began))
			}
		})
	}
	writers.Wait()
	err := context.Cause(ctx)
	end(nil)
	lister.Wait()
	require.NoError(b, errors.Join(err, listErr), "after %d keys", g.acks.Load())
	b.Logf("%d keys, %d complete listings, slowest PUT %s", len(order), listings, slices.Max(slowest))
}

func (g *growingBucket) status(b *testing.B) (st adminapi.Status) {
	out, err := g.srv.Operator(b.Context(), "status", "--json").Output()
	require.NoError(b, json.Unmarshal(out, &st), err)
	return st
}

// isUnmeasured reports whether a store has yet to scan its rows.
func isUnmeasured(s adminapi.Store) bool { return s.ReplicaBytes == 0 }

// settle returns the status once no tablet has split or moved for a while.
func (g *growingBucket) settle(b *testing.B) (st adminapi.Status) {
	for version := uint64(0); version == 0 || st.MapVersion != version || st.Copies != nil || slices.ContainsFunc(st.Stores, isUnmeasured); time.Sleep(20 * time.Second) {
		version, st = st.MapVersion, g.status(b)
	}
	return st
}

// BenchmarkLargeBucket grows one bucket on six stores, and checks its listings and the stores' shares. Then it compares the
// server's CPU time for requests with that for 10,000 keys. Run it with -benchtime 1x -timeout 0.
func BenchmarkLargeBucket(b *testing.B) {
	shape := bucketShape{stores: 6, objectSize: 8}
	small, large := newGrowingBucket(b, "small", shape, 10_000), newGrowingBucket(b, "large", shape, *largeKeys)
	small.fillUnlessKept(b)
	large.fillUnlessKept(b)
	st := large.settle(b)
	require.NoError(b, large.checkListing(func() {}))
	var shares []int64
	var total int64
	for _, s := range st.Stores {
		shares, total = append(shares, s.ReplicaBytes>>20), total+s.ReplicaBytes>>20
	}
	b.Logf("%d tablets; MiB on each store: %v", st.Tablets, shares)
	compareCost(b, "get", 100, (*growingBucket).get, small, large)
	compareCost(b, "list-page", 10, (*growingBucket).page, small, large)
	compareCost(b, "put", 100, (*growingBucket).put, small, large)
	for _, share := range shares {
		require.InEpsilon(b, total/6, share, 0.2)
	}
}

// compareCost alternates between two servers with some requests for random keys, and logs the medians of their CPU times.
// It returns their ratio.
func compareCost(b *testing.B, name string, requests int, do func(*growingBucket, context.Context, int) error, small, large *growingBucket) float64 {
	const turns = 301 // enough for several collections of a large heap
	var samples [2][]time.Duration
	smallStart, largeStart := cpuTime(b, small.srv.Pid()), cpuTime(b, large.srv.Pid())
	for range turns {
		for i, g := range []*growingBucket{small, large} {
			before := cpuTime(b, g.srv.Pid())
			for range requests {
				require.NoError(b, do(g, b.Context(), rand.IntN(len(g.acked))))
			}
			samples[i] = append(samples[i], (cpuTime(b, g.srv.Pid())-before)/time.Duration(requests))
		}
	}
	few, many := slices.Sorted(slices.Values(samples[0]))[turns/2], slices.Sorted(slices.Values(samples[1]))[turns/2]
	ratio := float64(many) / float64(few)
	total := float64(cpuTime(b, large.srv.Pid())-largeStart) / float64(cpuTime(b, small.srv.Pid())-smallStart)
	b.Logf("%s: %s with few keys, %s with many: %.2f times; all CPU time, including idle turns: %.2f times", name, few, many, ratio, total)
	return ratio
}
