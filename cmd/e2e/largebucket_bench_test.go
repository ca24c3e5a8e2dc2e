package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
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

	"catena/cmd/internal/admin"
	"catena/cmd/internal/harness"
	"catena/cmd/internal/traffic"
)

var (
	largeKeys  = flag.Int("keys", 3_000_000, "number of keys in BenchmarkLargeBucket")
	largeDir   = flag.String("keep", "", "directory in which BenchmarkLargeBucket keeps its stores; later runs do not fill them again")
	largeCache = flag.String("index-cache", "", "--index-cache of both servers in BenchmarkLargeBucket (default: that of the server)")
)

const largeBucket, largeWriters = "large", 64

// growingBucket is a server with six stores and one bucket, and a model of that. Its clients never retry.
type growingBucket struct {
	srv    *harness.Server
	s3     *minio.Core
	writer traffic.Gateway
	// acked has, for each key, 0 before its PUT, -1 during it, and afterwards the value of acks.
	acked []atomic.Int64
	acks  atomic.Int64
}

func newGrowingBucket(b *testing.B, binary, name string, keys int) *growingBucket {
	o, root := harness.Options{Binary: binary}, filepath.Join(cmp.Or(*largeDir, b.TempDir()), name)
	if *largeCache != "" {
		o.Args = []string{"--index-cache", *largeCache}
	}
	for i := range 6 {
		o.Dirs = append(o.Dirs, filepath.Join(root, fmt.Sprint("d", i)))
	}
	srv, err := harness.Start(b.Context(), o)
	require.NoError(b, err)
	b.Cleanup(srv.Kill)
	transport := &http.Transport{MaxIdleConnsPerHost: 2 * largeWriters}
	s3, err := minio.NewCore(srv.S3, &minio.Options{
		Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1", MaxRetries: 1, Transport: transport,
	})
	require.NoError(b, err)
	writer := traffic.Gateway{Address: srv.S3, AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Transport: transport}
	return &growingBucket{srv: srv, s3: s3, writer: writer, acked: make([]atomic.Int64, keys)}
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
	for n := range g.acked {
		g.acked[n].Store(g.acks.Add(1))
	}
}

func numberedKey(n int) string { return fmt.Sprintf("%08d", n) }

func (g *growingBucket) put(ctx context.Context, n int) error {
	key := numberedKey(n)
	return g.writer.Put(ctx, largeBucket+"/"+key, []byte(key))
}

func (g *growingBucket) get(ctx context.Context, n int) error {
	body, _, _, err := g.s3.GetObject(ctx, largeBucket, numberedKey(n), minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != numberedKey(n) {
		return errors.Join(fmt.Errorf("key %d has the content %q", n, got), err)
	}
	return nil
}

func (g *growingBucket) page(_ context.Context, n int) error {
	_, err := g.s3.ListObjectsV2(largeBucket, "", numberedKey(min(n, len(g.acked)-1001)), "", "", 1000)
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

// settle returns the status once no tablet has split or moved for a while.
func (g *growingBucket) settle(b *testing.B) (st admin.Status) {
	isUnmeasured := func(s admin.Store) bool { return s.ReplicaBytes == 0 } // until its first scan after a start
	for version := uint64(0); version == 0 || st.MapVersion != version || st.Copies != nil || slices.ContainsFunc(st.Stores, isUnmeasured); time.Sleep(20 * time.Second) {
		cmd := exec.CommandContext(b.Context(), g.srv.Binary, "status", "--json", "--admin", g.srv.Admin)
		cmd.Env = []string{"CATENA_ACCESS_KEY=" + g.srv.AccessKey, "CATENA_SECRET_KEY=" + g.srv.SecretKey}
		out, err := cmd.Output()
		version, st = st.MapVersion, admin.Status{}
		require.NoError(b, json.Unmarshal(out, &st), err)
	}
	return st
}

// BenchmarkLargeBucket grows one bucket on six stores, and checks its listings and the stores' shares. Then it compares the
// server's CPU time for requests with that for 10,000 keys. Run it with -benchtime 1x -timeout 0.
func BenchmarkLargeBucket(b *testing.B) {
	binary, err := harness.Build(b.Context(), b.TempDir())
	require.NoError(b, err)
	small, large := newGrowingBucket(b, binary, "small", 10_000), newGrowingBucket(b, binary, "large", *largeKeys)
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
func compareCost(b *testing.B, name string, requests int, do func(*growingBucket, context.Context, int) error, small, large *growingBucket) {
	const turns = 51
	var samples [2][]time.Duration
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
	b.Logf("%s: %s with few keys, %s with many: %.2f times", name, few, many, float64(many)/float64(few))
}
