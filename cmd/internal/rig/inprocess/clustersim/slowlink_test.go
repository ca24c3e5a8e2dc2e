package clustersim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// inFleetOf is like inFleet, but cfg has the number of chains.
func inFleetOf(t *testing.T, cfg Config, f func(*fleetTest)) {
	bubble(t, func(t *testing.T) {
		cfg.Logger = logger()
		ft := &fleetTest{Fleet: NewFleet(cfg), t: t, l: NewLedger(1, 250*time.Millisecond, 700), w: NewRegisters(RegistersConfig{Seed: 1, Groups: 2, Clients: 1})}
		defer func() { require.NoError(t, ft.Close()) }()
		f(ft)
	})
}

// slowConfig has the server's size limits and timeouts.
func slowConfig() Config {
	return Config{
		Tablets: 1, DataChains: 3, ChunkSize: chain.MaxChunk, Inline: 64 << 10, SegmentSize: 16 << 20,
		WriteTimeout: 30 * time.Second, CommandTimeout: 30 * time.Second,
	}
}

// putAll writes n objects concurrently, through all processes.
func (f *fleetTest) putAll(n, size int) { f.putThrough(f.Processes(), n, size) }

func (f *fleetTest) putThrough(processes []*Process, n, size int) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context()) // a deadline would replace the timeouts that real requests get
	defer cancel()
	defer time.AfterFunc(5*time.Minute, cancel).Stop()
	content, errs := Content(1, size), make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			_, errs[i] = processes[i%len(processes)].Put(ctx, f.w.Bucket(), fmt.Sprint("k", i), content, objects.Condition{})
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(f.t, err)
	}
}

// sentAt runs work at a limited rate, and returns the number of bytes that the hosts sent.
func (f *fleetTest) sentAt(bytesPerSecond int, work func()) int {
	before := f.Net.Sent()
	f.Net.SetRate(int64(bytesPerSecond))
	defer f.Net.SetRate(0)
	work()
	return int(f.Net.Sent() - before)
}

// The links lose nothing, but their queues hold several seconds of traffic.
func TestSaturatedLinksCauseNoResendsOrEpochs(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, c := range map[string]struct{ objects, size, rate int }{
		"chunks":  {12, 1 << 20, 1 << 20},
		"entries": {45, 60 << 10, 2 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			inFleetOf(t, slowConfig(), func(f *fleetTest) {
				f.form(3)
				before := f.Machines[0].Process().Map().Chains
				sent := f.sentAt(c.rate, func() { f.putAll(c.objects, c.size) })
				require.Equal(f.t, before, f.Machines[0].Process().Map().Chains)
				require.Less(f.t, sent, 3*c.objects*c.size*11/10, "an object crosses at most three links")
			})
		})
	}
}

// formOfTwoDisks grows a cluster from one host to three, as an operator would.
func (f *fleetTest) formOfTwoDisks() {
	for range 3 {
		f.add(chain.AllRoles, 2)
	}
	p := f.Machines[2].Process()
	require.NoError(f.t, p.Operator.SetFactor(f.within(time.Minute), 3))
	f.prepare(p)
}

func TestEachGatewaySendsAByteOverTwoLinks(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	cfg := slowConfig()
	cfg.DataChains = 32
	inFleetOf(t, cfg, func(f *fleetTest) {
		const objects, size = 60, 512 << 10
		f.formOfTwoDisks()
		for _, p := range f.Processes() {
			sent := f.sentAt(1<<30, func() { f.putThrough([]*Process{p}, objects, size) })
			require.Less(f.t, float64(sent)/(objects*size), 2.3)
		}
	})
}

func TestAHundredUploadsShareASlowLink(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const objects, size, rate = 100, 5 << 20, 100e6 / 8
	for name, c := range map[string]struct {
		gateways int
		isCoded  bool
	}{"one gateway": {1, false}, "three gateways": {3, false}, "coded": {1, true}} {
		t.Run(name, func(t *testing.T) {
			cfg := slowConfig()
			cfg.DataChains = 32
			inFleetOf(t, cfg, func(f *fleetTest) {
				f.formOfTwoDisks()
				p := f.Processes()[0]
				if c.isCoded {
					_, err := p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{IsDefault: new(true)})
					require.NoError(f.t, err)
					f.settle()
				}
				before, began := p.Map().Chains, time.Now()
				sent := f.sentAt(rate, func() { f.putThrough(f.Processes()[:c.gateways], objects, size) })
				f.t.Logf("%.2f bytes sent for each, in %s", float64(sent)/(objects*size), time.Since(began))
				require.Equal(f.t, before, p.Map().Chains)
				require.Less(f.t, sent, objects*size*5/2, "nothing is sent twice")
				require.Less(f.t, time.Since(began).Seconds(), 1.6*objects*size/rate, "the link stays busy")
			})
		})
	}
}

// A chunk or a snapshot page takes much longer to arrive than the joiner waits before it repeats its request.
func TestJoinerBehindSlowLinkGetsEverythingOnce(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, c := range map[string]struct{ objects, size, rate int }{
		"chunks": {12, 1 << 20, 1 << 20},
		"pages":  {100, 60 << 10, 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			inFleetOf(t, slowConfig(), func(f *fleetTest) {
				f.add(chain.AllRoles, 1)
				p := f.add(chain.AllRoles, 1).Process()
				require.NoError(f.t, p.Operator.SetFactor(f.within(time.Minute), 2))
				f.prepare(p)
				f.putAll(c.objects, c.size)
				sent := f.sentAt(c.rate, func() {
					f.add(chain.AllRoles, 1)
					require.NoError(f.t, p.Operator.SetFactor(f.within(time.Minute), 3))
					f.settle()
				})
				require.Less(f.t, sent, c.objects*c.size*3/2)
			})
		})
	}
}
