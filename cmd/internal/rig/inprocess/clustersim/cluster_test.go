package clustersim

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// rounds returns the number of rounds of a campaign. The default for the gate can be overridden by
// CLUSTERSIM_ROUNDS.
func rounds(t *testing.T, gate int) int {
	s := os.Getenv("CLUSTERSIM_ROUNDS")
	if s == "" {
		if testing.Short() {
			gate /= 2 // the race detector makes each ten times slower
		}
		return max(gate, 1)
	}
	n, err := strconv.Atoi(s)
	require.NoError(t, err, "CLUSTERSIM_ROUNDS")
	return n
}

// seed returns CLUSTERSIM_SEED, or 1 if it is not set.
func seed(t *testing.T) uint64 {
	s := os.Getenv("CLUSTERSIM_SEED")
	if s == "" {
		return 1
	}
	n, err := strconv.ParseUint(s, 10, 64)
	require.NoError(t, err, "CLUSTERSIM_SEED")
	return n
}

// testContext returns a context that ends after an hour of the bubble's time.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	t.Cleanup(cancel)
	return ctx
}

// logger returns nil unless the logs are to be shown.
func logger() *slog.Logger {
	if os.Getenv("CLUSTERSIM_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo}))
}

func build(t *testing.T, cfg Config) *Cluster {
	cfg.Logger = cmp.Or(logger(), cfg.Logger)
	c, err := New(cfg)
	require.NoError(t, err)
	return c
}

// settle waits until all chains have all members, and checks all data.
func settle(t *testing.T, c *Cluster, l, w *Load) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	p := c.Process()
	synctest.Wait()
	require.NoError(t, p.WaitServing(ctx))
	require.NoError(t, p.WaitReplicated(ctx))
	require.NoError(t, p.Same(ctx, l.Bucket(), w.Bucket()))
	require.NoError(t, l.Check(ctx, p))
}

func TestSteadyStateAndRestart(t *testing.T) {
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{})
		began := time.Now()
		require.NoError(t, c.Start(ctx))
		require.Less(t, time.Since(began), time.Second, "a first start serves at once")
		l, w := newLedger(), NewRegisters(RegistersConfig{})
		require.NoError(t, l.Prepare(ctx, c.Process()))
		require.NoError(t, w.Prepare(ctx, c.Process()))
		for range 3 {
			p := c.Process()
			stop := startLoad(p, l, w)
			time.Sleep(time.Second)
			stop()
			settle(t, c, l, w)
			require.NoError(t, c.Stop())
			began := time.Now()
			require.NoError(t, c.Start(ctx))
			require.Less(t, time.Since(began), 3*time.Second, "a restart serves in seconds")
			require.NoError(t, l.Check(ctx, c.Process()))
		}
		settle(t, c, l, w)
		require.NoError(t, w.Check(ctx, c.Process()))
		n := w.Verdict()
		logLoad(t, l, w)
		require.Zero(t, n.Failed, "nothing went wrong")
		require.Greater(t, n.Acked, 100)
		chunks, err := c.Process().Items(chain.KindData)
		require.NoError(t, err)
		require.Greater(t, chunks, 20, "large objects are in chunks")
		require.NoError(t, c.Stop())
	})
}

// All disks lose their power at a random moment under load. All, some or none of the unsynced
// writes survive.
func TestPowerCuts(t *testing.T) {
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 1))
	for _, percent := range []int{0, 50, 100} {
		t.Run(fmt.Sprintf("keep%d", percent), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{})
				l, w := NewLedger(3, 30*time.Millisecond, ledgerSizes...), NewRegisters(RegistersConfig{Seed: rng.Uint64()})
				require.NoError(t, c.Start(ctx))
				require.NoError(t, l.Prepare(ctx, c.Process()))
				require.NoError(t, w.Prepare(ctx, c.Process()))
				for round := range rounds(t, 8) {
					p := c.Process()
					go l.Run(ctx, p)
					time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
					require.NoError(t, c.PowerCutAfter(1+rng.IntN(1000), percent, rng.Uint64()))
					w.Run(ctx, p)
					require.False(t, p.Alive())
					require.NoError(t, c.Reap())
					began := time.Now()
					require.NoError(t, c.Start(ctx), "round %d", round)
					require.Less(t, time.Since(began), 3*time.Second, "round %d: a restart serves in seconds", round)
					require.NoError(t, l.Check(ctx, c.Process()), "round %d", round)
				}
				settle(t, c, l, w)
				require.NoError(t, w.Check(ctx, c.Process()))
				logLoad(t, l, w)
				require.NoError(t, c.Stop())
			})
		})
	}
}
