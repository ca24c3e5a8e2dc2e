package iam

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// pause lets time pass in which the gateway does not run.
func (g *gateway) pause(d time.Duration) {
	synctest.Wait()
	g.paused.Add(int64(d))
}

func (g *gateway) identify(ctx context.Context, key Key) s3err.Code {
	_, err := g.Identify(ctx, sigv4.Principal{AccessKey: key.ID})
	return codeOf(err)
}

func TestPausedGatewayRefusesARevokedKey(t *testing.T) {
	for name, pause := range map[string]func(*gateway){
		"between polls":    func(g *gateway) { g.pause(8 * time.Second) },
		"beyond the grace": func(g *gateway) { g.pause(time.Hour) },
		"after a failure": func(g *gateway) {
			g.down.Store(true)
			time.Sleep(refreshInterval)
			g.pause(8 * time.Second)
			g.down.Store(false)
		},
		"during a poll": func(g *gateway) {
			g.scansToLose.Store(2)
			time.Sleep(refreshInterval)
			g.pause(2 * time.Second)
			time.Sleep(pollTimeout + time.Millisecond)
			require.Equal(g.t, s3err.ServiceUnavailable, g.lookup("any", ""))
			time.Sleep(scanTimeout - pollTimeout - time.Second/4)
			g.pause(8 * time.Second)
		},
		"and a client gives up": func(g *gateway) {
			g.pause(8 * time.Second)
			g.scansToLose.Store(1)
			ctx, cancel := context.WithTimeout(g.t.Context(), time.Millisecond)
			defer cancel()
			g.Reload(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGateways(t, func(t *testing.T, a, b *gateway) {
				user, key := a.addUser("alice")
				b.start()
				a.update(edit(user, deactivate))
				pause(b)
				require.Equal(t, s3err.ServiceUnavailable, b.lookup(key.ID, ""))
				require.Equal(t, s3err.InvalidAccessKeyId, b.identify(t.Context(), key))
			})
		})
	}
}

func TestRequestsAfterAPauseShareARefresh(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, key := a.addUser("alice")
		a.latency = time.Millisecond
		a.pause(8 * time.Second)
		a.scans.Store(0)
		var wg sync.WaitGroup
		for range 2 * maxReloadWaiters {
			wg.Go(func() { assert.True(t, a.Reload(t.Context())) })
			wg.Go(func() { assert.Empty(t, a.identify(t.Context(), key)) })
		}
		wg.Wait()
		require.LessOrEqual(t, a.scans.Load(), int64(2))
	})
}

func TestSilentTabletDelaysNoRequestWithinTheGrace(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, key := a.addUser("alice")
		a.start()
		a.scansToLose.Store(1000)
		for range 400 {
			time.Sleep(100 * time.Millisecond)
			require.Empty(t, a.lookup(key.ID, ""))
		}
		a.pause(8 * time.Second)
		require.Empty(t, a.identify(t.Context(), key))
	})
}

func TestLostScanDoesNotDelayARevocation(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, key := a.addUser("alice")
		b.start()
		b.scansToLose.Store(1)
		a.update(edit(user, deactivate))
		time.Sleep(usableFor)
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
	})
}

func TestLoadMayTakeLongerThanAPoll(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		_, key := a.addUser("alice")
		b.latency = 2 * pollTimeout
		b.start()
		time.Sleep(2 * time.Minute)
		require.Empty(t, b.lookup(key.ID, ""))
	})
}
