package cluster_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/gc"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// A read in progress keeps the version that it has opened, in every layout, while a nearly full disk
// releases everything else.
func TestReadsInProgressKeepTheirBytes(t *testing.T) {
	longtest.Skip(t)
	big := noise(9, fiveMiB)
	for name, n := range map[string]int{"extents": 0, "manifest": 0, "few parts": 2, "many parts": 18} {
		for _, how := range []string{"replace", "delete"} {
			t.Run(name+"/"+how, func(t *testing.T) {
				inUse := &cluster.InUse{}
				f := newFixture(t, func(c *cluster.Config) { c.InUse = inUse })
				w, err := gc.New(gc.Config{Index: f.mem, Chunks: f.mem, Tablets: f.mem.Tablets, InUse: inUse, NearlyFull: func() bool { return true }})
				require.NoError(t, err)
				want := noise(1, 900_000)
				switch {
				case n > 0:
					var ps [][]byte
					for range n {
						ps = append(ps, big)
					}
					want = bytes.Join(ps, nil)
					id, parts := f.upload("k", ps...)
					_, err := f.complete("k", id, parts)
					require.NoError(t, err)
				case name == "manifest":
					want = noise(1, 3_000_000)
					f.put("k", want)
				default:
					f.put("k", want)
				}
				o, err := f.Get(ctx, "b", "k", "")
				require.NoError(t, err)
				r, err := o.Range(ctx, 0, int64(len(want)))
				require.NoError(t, err)
				if how == "delete" {
					_, err = f.Delete(ctx, objects.Delete{Key: "k", Bucket: "b"})
					require.NoError(t, err)
				} else {
					f.put("k", noise(2, 350_000))
					f.put("k", []byte("x"))
				}
				for range 3 {
					_, err = w.Pass(ctx)
					require.NoError(t, err)
				}
				got, err := io.ReadAll(r)
				require.NoError(t, err)
				require.True(t, bytes.Equal(want, got))
				require.NoError(t, r.Close())
				require.NoError(t, o.Close())
				_, err = w.Pass(ctx)
				require.NoError(t, err)
				require.Empty(t, f.mem.ChunkIDs())
			})
		}
	}
}

// A Complete whose upload no longer exists looks up the object. That read has to end with the
// request. Otherwise each later version of the key waits for the grace period on a full disk.
func TestRepeatedCompleteEndsItsRead(t *testing.T) {
	inUse := &cluster.InUse{}
	f := newFixture(t, func(c *cluster.Config) { c.InUse = inUse })

	t.Run("unknown upload, no object", func(t *testing.T) {
		_, err := f.complete("k", "0123456789abcdef0123456789abcdef", []objects.CompletePart{{Number: 1, ETag: etagOf(nil)}})
		f.kind(objects.KindNoSuchUpload, err)
		require.False(t, inUse.Reading("k", chain.ID128{9}), "no request is running, but every later version of k counts as read")
	})
	t.Run("repeated by the client", func(t *testing.T) {
		id, parts := f.upload("m", noise(1, 350_000))
		_, err := f.complete("m", id, parts)
		require.NoError(t, err)
		_, err = f.complete("m", id, parts)
		require.NoError(t, err)
		content, err := chain.ParseID128(id)
		require.NoError(t, err)
		require.False(t, inUse.Reading("m", content), "no request is running")
	})
}
