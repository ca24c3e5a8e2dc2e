package gc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// positions has the same chunks on each chain, and a row for each. A query takes a minute, as if there were many.
type positions struct {
	headers []data.Header
	listed  int
	asked   []string
}

func (p *positions) ListChunks(_ context.Context, _ chain.ChainID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	left := slices.DeleteFunc(slices.Clone(p.headers), func(h data.Header) bool { return h.ID.Compare(after) <= 0 })
	p.listed += min(len(left), max)
	return left[:min(len(left), max)], len(left) > max, nil
}

func (p *positions) Query(_ context.Context, _ []byte, q tablet.Query) (tablet.Result, error) {
	p.asked = append(p.asked, q.Key)
	time.Sleep(time.Minute)
	return tablet.Result{Status: tablet.StatusOK}, nil
}

func (p *positions) Do(context.Context, []byte, tablet.Command) (tablet.Answer, error) {
	return tablet.Answer{Status: tablet.StatusOK}, nil
}

func (p *positions) write(at time.Time, key string) {
	id := chain.ChunkID{Blob: chain.NewBlobID(at.Unix(), chain.ID128{})}
	p.headers = append(p.headers, data.Header{ID: id, Bucket: bucket, Key: key, Stamp: at.UnixMilli(), Size: 1})
}

func TestScansAskOnceInTheOrderOfKeysAndThenOnlyForNewChunks(t *testing.T) {
	const objects = 2 * listPage
	synctest.Test(t, func(t *testing.T) {
		p := &positions{}
		for i, n := range rand.New(rand.NewPCG(1, 1)).Perm(objects) {
			p.write(time.Now().Add(time.Duration(i-objects-100)*time.Hour), fmt.Sprintf("key%04d", n))
		}
		w := newChains(t).worker(func(cfg *Config) {
			cfg.Index, cfg.Lister, cfg.Now = p, p, time.Now
			cfg.DataChains = func() []chain.ChainID { return []chain.ChainID{1, 2, 3, 4} }
		})
		var s schedule
		scanAfter := func(pause time.Duration) {
			p.listed, p.asked = 0, nil
			time.Sleep(pause)
			w.runPeriodicScan(ctx, &s)
		}
		scanAfter(0)
		require.Len(t, p.asked, objects)
		require.True(t, slices.IsSorted(p.asked))

		p.write(time.Now(), "new")
		scanAfter(6 * time.Hour)
		require.Empty(t, p.asked, "the chunk is too young")
		scanAfter(24 * time.Hour)
		require.Equal(t, []string{"new"}, p.asked)
		require.Equal(t, 4, p.listed)

		scanAfter(completePause * 2 * objects * time.Minute)
		require.Len(t, p.asked, objects+1)
	})
}
