package clustersim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// After a crash, a disk has little free space: its rows can be opened, but the log cannot create a
// new segment. Its chains must go on without it after a while. They used to wait for it, even for
// reads. Once there is space, the disk rejoins them with its data.
func TestDiskWithoutSpaceForItsLog(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 12))
	for victim := range 3 {
		t.Run(fmt.Sprint(victim), func(t *testing.T) {
			s := rng.Uint64()
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{})
				l, w := startCluster(t, c, s)
				stop := startLoad(c.Process(), l, w)
				time.Sleep(time.Second)
				require.NoError(t, c.Kill())
				stop()
				d := c.Disks()[victim]
				d.Fill(256 << 10) // a quarter of a segment
				began := time.Now()
				require.NoError(t, c.Start(ctx))
				t.Logf("serves after %s", time.Since(began))
				require.Less(t, time.Since(began), time.Minute)
				p := c.Process()
				require.NoError(t, l.Check(ctx, p))
				require.NoError(t, p.WaitWriting(ctx))
				// Existing segments still have space for entries that a full store accepts. Without
				// space for rows, none of them can be reused.
				d.Fill(0)
				stop = startLoad(p, l, w)
				starve(t, p)
				require.NoError(t, p.WaitWriting(ctx))
				d.Fill(-1)
				time.Sleep(time.Second)
				stop()
				require.NoError(t, l.Check(ctx, p))
				require.Zero(t, d.Hits(), "no call has failed")
				for back := time.Now(); p.Masters.Status().BelowFactor > 0; time.Sleep(time.Second) {
					if time.Since(back) > 5*time.Minute {
						t.Fatalf("it does not rejoin its chains: %+v", p.Masters.Status())
					}
				}
				// If the disk's voter failed for lack of space, it returns after a restart.
				require.NoError(t, c.Stop())
				require.NoError(t, c.Start(ctx))
				finish(t, c, l, w)
			})
		})
	}
}

// starve writes until the status shows a disk without space.
func starve(t *testing.T, p *Process) {
	t.Helper()
	writeUntil(t, p, func(error) bool { return p.Masters.Status().BelowFactor > 0 })
}

// writeUntil writes new generations of an unused bucket, which a full store accepts. isDone gets the result of each write.
func writeUntil(t *testing.T, p *Process, isDone func(error) bool) {
	t.Helper()
	learned := int64(0)
	began := time.Now()
	for {
		require.Less(t, time.Since(began), 5*time.Minute, "the writes never end")
		gen := uint64(time.Now().UnixNano())
		cmd := tablet.Command{
			ObservedTime: learned, Stamp: max(learned, 1), Bucket: chain.BucketID{0xEE},
			Action: &tablet.SetBucket{Row: tablet.BucketRow{Generation: gen}},
		}
		binary.BigEndian.PutUint64(cmd.Op[:], gen)
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		a, err := p.Client.Do(ctx, cmd.Owner(), cmd)
		cancel()
		if err == nil {
			learned = a.Time
		}
		time.Sleep(time.Millisecond)
		if isDone(err) {
			return
		}
	}
}

// A disk is full for a while, and creates are refused. When there is space again, they are accepted
// within seconds, even on idle chains.
func TestFreeSpaceIsNoticedWithoutLoad(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{})
		l, w := startCluster(t, c, seed(t))
		p := c.Process()
		for _, d := range c.Disks() {
			d.Fill(0)
			time.Sleep(2 * time.Second)
			refused := 0
			for range 40 {
				if !l.write(ctx, p) {
					refused++
				}
			}
			require.NotZero(t, refused, "disk %s is full", d.Name)
			d.Fill(-1)
			time.Sleep(3 * time.Second)
			for range 40 {
				require.True(t, l.write(ctx, p), "disk %s has space again", d.Name)
			}
		}
		finish(t, c, l, w)
	})
}

// listAllChunks returns the ids of the chunks of all data chains.
func listAllChunks(t *testing.T, p *Process) map[chain.ChainID][]chain.ChunkID {
	t.Helper()
	out := map[chain.ChainID][]chain.ChunkID{}
	for id, cfg := range p.Node.Map().Chains {
		if cfg.Kind != chain.KindData {
			continue
		}
		l, more, err := p.Node.ListChunks(t.Context(), id, cfg.Tail(), chain.ChunkID{}, 1000)
		require.NoError(t, err)
		require.False(t, more)
		for _, c := range l {
			out[id] = append(out[id], c.ID)
		}
	}
	return out
}

// putMany writes objects of 100 KiB with the given prefix.
func putMany(t *testing.T, ctx context.Context, p *Process, prefix string, n int) {
	t.Helper()
	for i := range n {
		_, err := p.Put(ctx, "ledger", fmt.Sprint(prefix, i), Content(uint64(i), 100<<10), objects.Condition{})
		require.NoError(t, err)
	}
}

// A full disk was away for a while. It rejoins its chains and waits for room for what it has
// missed. Removals reach it, and so make that room. It used to stay out, and full, forever.
func TestFullDiskIsAwayAndReturns(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{})
		require.NoError(t, c.Start(ctx))
		require.NoError(t, newLedger().Prepare(ctx, c.Process()))
		putMany(t, ctx, c.Process(), "old", 100)
		old := listAllChunks(t, c.Process())
		d := c.Disks()[1]
		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(d))
		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Process().WaitWriting(ctx))
		putMany(t, ctx, c.Process(), "new", 40)
		require.NoError(t, c.Stop())
		require.NoError(t, c.PutBack(d))
		d.Fill(60 << 20) // less than the store reserves
		require.NoError(t, c.Start(ctx))
		p := c.Process()

		time.Sleep(time.Minute)
		version := p.Masters.Status().Version
		time.Sleep(5 * time.Minute)
		s := p.Masters.Status()
		require.Equal(t, version, s.Version, "the joiners wait: %s", s.Plan)
		require.NotZero(t, s.BelowFactor)
		for id, ids := range old {
			require.NoError(t, p.Client.Remove(ctx, id, ids))
		}
		require.NoError(t, p.WaitReplicated(ctx))
		require.Zero(t, d.Hits())
		require.NoError(t, c.Stop())
	})
}

// stallingBody returns 4 KiB after each pause, once its start has been read.
type stallingBody struct {
	*body
	fast  int
	pause time.Duration
}

func (b *stallingBody) Read(p []byte) (int, error) {
	if b.fast <= 0 {
		time.Sleep(b.pause)
	}
	n, err := b.body.Read(p[:min(len(p), 4<<10)])
	b.fast -= n
	return n, err
}

// Regression: a slow client needed minutes for a frame, so the chain abandoned its chunk. That failed the upload if others
// had taken the memory for a retry.
func TestSlowUploadKeepsItsChunk(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 1, Tablets: 1})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		slow := &stallingBody{body: newBody(content), fast: 80 << 10, pause: 59 * time.Second}
		_, err := c.Process().Backend.Put(ctx, objects.Put{Bucket: l.Bucket(), Key: "k"}, slow)
		require.NoError(t, err)
		_, id := chunkOf(t, ctx, c.Process())
		require.Zero(t, id.Ordinal, "the first chunk was not written again")
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, c.Stop())
	})
}
