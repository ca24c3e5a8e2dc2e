package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// liveCopy copies a replica from one store to another while it changes, as a joiner does.
type liveCopy struct {
	t              *testing.T
	rng            *rand.Rand
	source, target *Store
	fs             *vfs.Mem // of target
	seq            uint64
	// unsent has the entries that target lacks.
	unsent []*index.Entry
}

// change puts or deletes n random rows of the source.
func (c *liveCopy) change(n int) {
	for range n {
		c.seq++
		key := fmt.Sprint("k", c.rng.IntN(30))
		e := entryOf(c.seq, bodyRow(key), bytes.Repeat([]byte{byte(c.seq)}, 1<<(5*c.rng.IntN(4))))
		if c.rng.IntN(3) == 0 {
			e = entryOf(c.seq, tablet.Rows{Deletes: [][]byte{[]byte(key)}}, nil)
		}
		commit(c.t, c.source, ix, e)
		c.unsent = append(c.unsent, e)
	}
}

func (c *liveCopy) send(n int) {
	for _, e := range c.unsent[:n] {
		commit(c.t, c.target, ix, e)
	}
	c.unsent = c.unsent[n:]
}

// crash cuts the power of the target, perhaps after a compaction, and perhaps with the loss of its rows.
func (c *liveCopy) crash() {
	if c.rng.IntN(2) == 0 {
		require.NoError(c.t, c.target.Maintain())
	}
	c.fs = c.fs.CrashClone(50, c.rng.Uint64())
	require.NoError(c.t, c.target.Close())
	if c.rng.IntN(2) == 0 {
		require.NoError(c.t, c.fs.RemoveAll("d/"+rowsDir))
	}
	c.target = open(c.t, c.fs)
	for _, e := range c.target.Replicas()[0].Entries {
		rows, err := decodeRows(e.Body)
		require.NoError(c.t, err)
		require.NoError(c.t, applyOne(c.target, ix, e, after(e), rows))
	}
}

func TestEntriesBetweenPagesSurviveCrashesAndRebuilds(t *testing.T) {
	seeds := uint64(60)
	if longtest.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := liveCopy{t: t, rng: rand.New(rand.NewPCG(seed, 0)), source: openWithReplica(t, vfs.NewMem()), fs: vfs.NewMem()}
			c.change(60)
			base := after(c.unsent[59])
			c.target, c.unsent = open(t, c.fs), nil
			require.NoError(t, appendAll(c.target, CreateReplica(ix, chain.KindIndex), BeginInstall(ix)))
			require.NoError(t, c.target.EndInstall(ix, base))
			for from := []byte{}; from != nil; {
				c.change(c.rng.IntN(8))
				page, err := c.source.ReadPageBefore(ix, from, seed%2*(base.Rev+1), 3, 1<<20)
				require.NoError(t, err)
				c.send(c.rng.IntN(len(c.unsent) + 1))
				require.NoError(t, wait(func(done func(error)) { c.target.InstallPage(ix, page, done) }))
				if from = page.Next; c.rng.IntN(2) == 0 {
					c.crash()
				}
			}
			for range 4 {
				c.send(len(c.unsent))
				c.crash()
				require.Equal(t, readRows(t, c.source, ix), readRows(t, c.target, ix))
				c.change(5)
			}
			require.NoError(t, c.target.Close())
		})
	}
}
