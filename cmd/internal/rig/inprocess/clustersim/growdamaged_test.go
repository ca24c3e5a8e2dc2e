package clustersim

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// A single directory with one damaged object grows to three. The damaged chunk kept all others of its
// chain from being copied.
func TestDamagedObjectDoesNotStopGrowth(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 1, Factor: 1, DataChains: 1, QuarantineGrace: grace})
		require.NoError(t, c.Start(ctx))
		l := newLedger()
		require.NoError(t, l.Prepare(ctx, c.Process()))
		bad, good := Content(4711, 100<<10), Content(4712, 100<<10)
		for key, content := range map[string][]byte{"bad": bad, "k": good} {
			_, err := c.Process().Put(ctx, l.Bucket(), key, content, objects.Condition{})
			require.NoError(t, err)
		}
		require.NoError(t, c.Stop())
		require.Equal(t, 1, flipByte(t, c.Disks()[0], bad))
		for range 2 {
			_, err := c.AddDisk()
			require.NoError(t, err)
		}
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.Masters.SetFactor(ctx, 3))
		var data chain.Config
		require.NoError(t, waitUntil(ctx, "the data chain has three members", func() error {
			for _, cfg := range p.Node.Map().Chains {
				if cfg.Kind == chain.KindData {
					data = cfg
				}
			}
			if len(data.Serving) < 3 {
				return errNotYet
			}
			return nil
		}))
		require.Positive(t, p.Masters.Status().BelowFactor, "the damaged object has no copies")
		for _, r := range data.Serving {
			chunks, _, err := p.Node.ListChunks(ctx, data.Chain, r, chain.ChunkID{}, 10)
			require.NoError(t, err)
			require.Len(t, chunks, map[bool]int{true: 2, false: 1}[r.Store == c.Disks()[0].ID])
		}
		require.NoError(t, get(t, ctx, c, good))

		_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: l.Bucket(), Key: "bad"})
		require.NoError(t, err)
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, c.Stop())
	})
}

// The same with an object that is stored in a row. Its members copied nothing behind the damaged row.
func TestDamagedRowDoesNotStopGrowth(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 1, Factor: 1, DataChains: 1, QuarantineGrace: grace})
		l, rows := startWithRows(t, ctx, c, "k")
		bad := rows[0]
		at := rowChain(t, c.Process(), bad)
		require.NoError(t, c.Stop())
		require.Equal(t, 1, flipByte(t, c.Disks()[0], bad))
		for range 2 {
			_, err := c.AddDisk()
			require.NoError(t, err)
		}
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.Masters.SetFactor(ctx, 3))
		require.NoError(t, waitUntil(ctx, "the tablet has three members", func() error {
			if len(p.Node.Map().Chains[at.Chain].Serving) < 3 {
				return errNotYet
			}
			return nil
		}))
		require.Error(t, get(t, ctx, c, bad))
		_, _, err := p.Get(ctx, l.Bucket(), "other7")
		require.NoError(t, err)

		_, err = p.Backend.Delete(ctx, objects.Delete{Bucket: l.Bucket(), Key: "k"})
		require.NoError(t, err)
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, p.Same(ctx))
		require.NoError(t, c.Stop())
	})
}

// Each member of a tablet has another damaged row. A joiner gets both rows intact.
func TestJoinerGetsRowsFromAnyMemberThatHasThemIntact(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 2, Factor: 2, DataChains: 1, QuarantineGrace: grace})
		l, rows := startWithRows(t, ctx, c, "k", "second")
		require.NoError(t, c.Stop())
		require.Equal(t, 1, flipByte(t, c.Disks()[0], rows[0]))
		require.Equal(t, 1, flipByte(t, c.Disks()[1], rows[1]))
		_, err := c.AddDisk()
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.Masters.SetFactor(ctx, 3))
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, get(t, ctx, c, rows[0]))
		_, b, err := p.Get(ctx, l.Bucket(), "second")
		require.NoError(t, err)
		require.True(t, bytes.Equal(rows[1], b))
		require.NoError(t, c.Stop())
	})
}

// One of two members has a damaged row. Then the store of the other one has an I/O error, and a third store
// takes its place. The former member has the only intact copy, and works again after a restart.
func TestRowIsRepairedFromAFormerMember(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Factor: 2, DataChains: 1, QuarantineGrace: grace})
		l, rows := startWithRows(t, ctx, c, "k")
		p := c.Process()
		at := rowChain(t, p, rows[0])
		former := c.Disk(at.Serving[1].Store)
		require.Equal(t, 1, flipByte(t, c.Disk(at.Serving[0].Store), rows[0]))
		former.FailAfter(0)
		require.NoError(t, waitUntil(ctx, "a third store is a member", func() error {
			l.write(ctx, p) // disks fail when they are used
			if cfg := p.Node.Map().Chains[at.Chain]; len(cfg.Serving) < 2 || cfg.Member(at.Serving[1]) {
				return errNotYet
			}
			return nil
		}))
		require.Error(t, get(t, ctx, c, rows[0]))
		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		require.NoError(t, get(t, ctx, c, rows[0]), "read from the former member")
		time.Sleep(time.Minute)
		require.NoError(t, c.Process().Same(ctx), "every member can read all its rows")
		require.NoError(t, c.Stop())
	})
}

// startWithRows starts a cluster with small objects, whose contents it returns, and so many others that a
// joiner of their tablet needs a snapshot.
func startWithRows(t *testing.T, ctx context.Context, c *Cluster, keys ...string) (l *Load, contents [][]byte) {
	t.Helper()
	require.NoError(t, c.Start(ctx))
	l = newLedger()
	require.NoError(t, l.Prepare(ctx, c.Process()))
	for i, key := range keys {
		contents = append(contents, Content(uint64(4711+i), 9000))
		_, err := c.Process().Put(ctx, l.Bucket(), key, contents[i], objects.Condition{})
		require.NoError(t, err)
	}
	for i := range 100 {
		_, err := c.Process().Put(ctx, l.Bucket(), fmt.Sprint("other", i), Content(5, 15000), objects.Condition{})
		require.NoError(t, err)
	}
	require.NoError(t, c.Stop())
	require.NoError(t, c.Start(ctx))
	return l, contents
}
