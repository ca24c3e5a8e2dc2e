//go:build upgrade

package upgrade

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// trafficBucket is not in the ledger.
const trafficBucket = "traffic"

// TestClusterHostByHost upgrades three hosts in turn, while clients use all of them. The first also goes back once.
func TestClusterHostByHost(t *testing.T) {
	longtest.Skip(t)
	for _, b := range releases(t) {
		if b.level < chain.FeatureNodes {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			hosts, l := foundCluster(t, b), &ledger{}
			writeAll(hosts[0], l)
			check := startTraffic(hosts)
			restart := func(h *host, b binary) {
				h.start(b, shortGrace)
				h.run("status", "--wait", patience.String())
			}
			restart(hosts[0], today)
			w := newWriter(hosts[0], l)
			w.inherit()
			w.writeVersions()
			restart(hosts[0], b)
			restart(hosts[0], today)
			restart(hosts[1], today)
			hosts[2].verify(l)
			restart(hosts[2], today)
			hosts[1].fsck("--quick")
			hosts[1].run("upgrade")
			check()

			for _, h := range hosts {
				h.awaitCollection()
			}
			hosts[0].verify(l)
			hosts[1].fsck()
			hosts[2].scrub()
		})
	}
}

func foundCluster(t *testing.T, b binary) (hosts []*host) {
	var join []string
	for _, name := range []string{"a", "b", "c"} {
		listen, err := harness.FreeAddr()
		require.NoError(t, err)
		h := newHost(t, 1, "--host", name, "--listen", listen, "--split-size=256KiB")
		h.start(b, join...)
		if join == nil {
			join = []string{"--join", strings.TrimSpace(h.run("token", "create")) + "@" + listen}
		}
		hosts = append(hosts, h)
	}
	hosts[0].await("three stores", func() bool { return len(hosts[0].status().Stores) == 3 })
	hosts[0].run("factor", "3")
	hosts[0].awaitCopies()
	return hosts
}

// startTraffic runs clients on all hosts. The returned function stops them, checks their history, and reads their objects back.
func startTraffic(hosts []*host) (check func()) {
	h := hosts[0]
	var gateways []load.Store
	for _, h := range hosts {
		gateways = append(gateways, load.Gateway{Address: h.S3, AccessKey: h.AccessKey, SecretKey: h.SecretKey, Transport: httpClient.Transport})
	}
	h.do("PUT", "/"+trafficBucket, nil)
	l := load.New(load.Config{Buckets: []string{trafficBucket}, Seed: 1, Clients: load.Rivals(100*time.Millisecond, time.Minute, time.Minute)})
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx, gateways...) })
	h.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
		require.NoError(h.t, l.Check(h.t.Context(), gateways...))
		require.Positive(h.t, l.Verdict().ReadBack)
	}
}
