package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
)

func refusals(e *Endpoint) <-chan chain.NodeID {
	refused := make(chan chain.NodeID, 100)
	e.OnRefused(func(id chain.NodeID) { refused <- id })
	return refused
}

// metricValue returns the value of a counter or gauge with one series.
func metricValue(t testing.TB, c prometheus.Collector) float64 {
	reg := prometheus.NewRegistry()
	reg.MustRegister(c)
	families, err := reg.Gather()
	require.NoError(t, err)
	m := families[0].Metric[0]
	return m.GetCounter().GetValue() + m.GetGauge().GetValue()
}

func TestOneWayCutEndsTheConnection(t *testing.T) {
	for _, cut := range [][2]string{{"a", "b"}, {"b", "a"}} {
		withTLS(t, func(f *fixture) {
			a, b := f.pair()
			started, refused := handleHang(b), refusals(a)
			result := goCall(f.Context(), a, to("b", "hang"))
			sleep(1100 * time.Millisecond)
			f.Block(cut[0], cut[1])
			sleep(2500 * time.Millisecond)
			require.Empty(f, result)
			sleep(1500 * time.Millisecond)
			require.Len(f, result, 1)
			requireUnknown(f, <-result)
			require.Error(f, (<-started).Err())

			err := f.call(a, to("b", "echo"))
			require.ErrorIs(f, err, ErrNotSent)
			require.NotErrorIs(f, err, context.DeadlineExceeded, "the caller has no deadline")
			require.Contains(f, a.Unreachable(), nodeID("b"))
			f.Heal()
			sleep(maxBackoff)
			require.NoError(f, f.call(a, to("b", "echo")))
			require.Empty(f, a.Unreachable())
			require.Empty(f, refused, "silence is not a refusal")
			require.Empty(f, started, "the call is not sent again")
		})
	}
}

func TestOneWayCutSilencesTheAcceptor(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, _ := f.start("a"), f.start("b")
		start := time.Now()
		pings, err := io.ReadAll(f.dialRaw(a, a.newHello(nodeID("b"), LaneIndex)))
		require.NoError(f, err)
		require.Empty(f, pings)
		require.Equal(f, 3*time.Second, time.Since(start))
	})
}

// pausable is a Security whose clock stops its caller during a pause. The watchdog reads that clock
// at each tick.
type pausable struct {
	Security
	until *atomic.Int64
}

func (p pausable) adapt(c *tls.Config) *tls.Config {
	c.Time = func() time.Time {
		time.Sleep(time.Until(time.Unix(0, p.until.Load())))
		return time.Now()
	}
	return c
}

func (p pausable) ServerTLS() *tls.Config { return p.adapt(p.Security.ServerTLS()) }
func (p pausable) ClientTLS() *tls.Config { return p.adapt(p.Security.ClientTLS()) }

func TestOwnPauseDoesNotEndTheConnection(t *testing.T) {
	withTLS(t, func(f *fixture) {
		var until atomic.Int64
		a, b := f.pair(func(c *Config) { c.Security = pausable{c.Security, &until} })
		handleHang(b)
		result := goCall(f.Context(), a, to("b", "hang"))
		sleep(1100 * time.Millisecond)
		until.Store(time.Now().Add(time.Minute).UnixNano())
		sleep(2 * time.Minute)
		require.Empty(f, result)
	})
}

func TestQueueIsDroppedWithItsConnection(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		notes, started := receiveNotes(b), handleHang(b)
		f.stall(a)
		require.True(f, a.Send(to("b", "note")))
		require.ErrorIs(f, f.call(a, to("b", "hang")), ErrNotSent)
		f.Heal()
		sleep(maxBackoff)
		require.NoError(f, f.call(a, to("b", "echo")))
		require.Empty(f, notes)
		require.Empty(f, started)
		require.EqualValues(f, 1, metricValue(f, a.metrics.dropped.WithLabelValues("control", dropUnreachable)))
		require.EqualValues(f, 1, metricValue(f, b.metrics.failures.WithLabelValues("control", failSilent)))
	})
}

// slowDial delays each dial, so that the redials of all lanes overlap.
func slowDial(c *Config) {
	dial := c.Dial
	c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		time.Sleep(time.Millisecond)
		return dial(ctx, address)
	}
}

func TestDeadPeerIsReportedOnce(t *testing.T) {
	inBothModes(t, func(f *fixture) {
		a, c := f.start("a", slowDial), f.start("c")
		a.Learn(nodeID("b"), "b")
		atCaller, atCallee := refusals(a), refusals(c)
		for _, stop := range []func(*Endpoint){func(*Endpoint) { f.Kill("b") }, func(b *Endpoint) { b.Close() }} {
			b := f.start("b")
			b.Learn(nodeID("c"), "c")
			for lane := range Lane(laneCount) {
				require.NoError(f, f.call(a, to("b", "echo").on(lane)))
				require.NoError(f, f.call(b, to("c", "echo").on(lane)))
			}
			stop(b)
			sleep(time.Millisecond)
			for _, refused := range []<-chan chain.NodeID{atCaller, atCallee} {
				require.Len(f, refused, 1)
				require.Equal(f, nodeID("b"), <-refused)
			}
			b.Close()
			sleep(maxBackoff)
		}
	})
}

func TestBackoff(t *testing.T) {
	withTLS(t, func(f *fixture) {
		var dials atomic.Int32
		var log bytes.Buffer
		a := f.start("a", func(c *Config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				dials.Add(1)
				return f.Dialer("a")(ctx, address)
			}
		})
		refused := refusals(a)
		for range 1000 {
			sleep(10 * time.Millisecond)
			a.Learn(nodeID("b"), "b")
			require.ErrorIs(f, f.call(a, to("b", "echo")), ErrNotSent)
		}
		require.EqualValues(f, 5+19, dials.Load(), "after 20, 40, 80, 160 and 320 ms, then twice a second")
		require.Equal(f, 1, strings.Count(log.String(), "\n"))
		require.Empty(f, refused, "no connection has broken")

		b := f.start("b")
		require.ErrorIs(f, f.call(a, to("b", "echo")), errBackoff)
		require.False(f, a.Send(to("b", "note")))
		peer, err := b.Greet(f.Context(), "a")
		require.NoError(f, err)
		require.Equal(f, a.Self(), peer)
		require.NoError(f, f.call(a, to("b", "echo")), "the hello ends the backoff")
		require.NoError(f, f.call(b, to("a", "echo")))
	})
}

func TestAddressesAreTriedInTurn(t *testing.T) {
	inBothModes(t, func(f *fixture) {
		a, _, other := f.start("a"), f.start("b"), f.start("other")
		other.Handle("echo", chain.AllRoles, func(context.Context, Peer, Message) (Message, error) {
			f.Error("the call reached the wrong node")
			return Message{}, nil
		})
		f.Block("a", "silent")
		for _, address := range []string{"b", "other", "closed", "silent"} {
			a.Learn(nodeID("b"), address)
		}
		start := time.Now()
		require.NoError(f, f.call(a, to("b", "echo")))
		require.NoError(f, f.call(a, to("b", "echo").on(LaneData)))
		require.Equal(f, a.cfg.DialTimeout, time.Since(start), "only the first dial tries the silent address")
	})
}

func TestCloseEndsEverything(t *testing.T) {
	withTLS(t, func(f *fixture) {
		reg := prometheus.NewRegistry()
		a, b := f.start("a", func(c *Config) { c.Registerer = reg }), f.start("b")
		a.Learn(nodeID("b"), "b")
		a.Learn(nodeID("c"), "c")
		f.Block("a", "c")
		handleHang(b)
		var finished atomic.Bool
		a.Handle("slow", chain.AllRoles, func(ctx context.Context, _ Peer, _ Message) (Message, error) {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			finished.Store(true)
			return Message{}, ctx.Err()
		})
		sent, dialing := goCall(f.Context(), a, to("b", "hang")), goCall(f.Context(), a, to("c", "hang"))
		incoming := goCall(f.Context(), b, to("a", "slow"))
		require.EqualValues(f, 2, metricValue(f, a.metrics.connections))
		require.Positive(f, metricValue(f, a.metrics.sent[LaneControl]))
		require.Positive(f, metricValue(f, a.metrics.received[LaneControl]))

		start := time.Now()
		require.NoError(f, a.Close())
		require.True(f, finished.Load())
		require.Equal(f, time.Millisecond, time.Since(start))
		requireUnknown(f, <-sent)
		requireUnknown(f, <-incoming)
		require.ErrorIs(f, <-dialing, ErrNotSent)
		require.ErrorIs(f, f.call(a, to("b", "echo")), ErrNotSent)
		require.NoError(f, a.Serve(f.Listen("late")))
		require.Empty(f, a.sockets.all)
		f.start("a", func(c *Config) { c.Registerer = reg })
	})
}

// ledger counts how often each call has run, and checks the order of messages.
type ledger struct {
	mu   sync.Mutex
	runs map[uint64]int
	last uint64
}

func (l *ledger) serve(f *fixture) *Endpoint {
	b := f.start("b")
	b.Handle("count", chain.AllRoles, func(_ context.Context, _ Peer, m Message) (Message, error) {
		l.mu.Lock()
		l.runs[binary.LittleEndian.Uint64(m.Head)]++
		l.mu.Unlock()
		time.Sleep(rand.N(100 * time.Millisecond))
		return m, nil
	})
	b.Receive("order", chain.AllRoles, func(_ Peer, m Message) {
		l.mu.Lock()
		defer l.mu.Unlock()
		n := binary.LittleEndian.Uint64(m.Head)
		if n <= l.last {
			f.Errorf("message %d arrived after %d", n, l.last)
		}
		l.last = n
	})
	return b
}

func TestAtMostOnceAndInOrderUnderFaults(t *testing.T) {
	withTLS(t, func(f *fixture) {
		l := &ledger{runs: map[uint64]int{}}
		a, b := f.start("a", func(c *Config) { c.QueueBytes = 200_000 }), l.serve(f)
		a.Learn(nodeID("b"), "b")
		payload := randomBytes(150_000)
		results := make([]<-chan error, 1500)
		for i := range results {
			switch rand.N(150) {
			case 0:
				f.Block("a", "b")
			case 1:
				f.Block("b", "a")
			case 2, 3, 4:
				f.Heal()
			case 5:
				f.Kill("b")
				b.Close()
				b = l.serve(f)
			}
			r := to("b", "order")
			r.Head = binary.LittleEndian.AppendUint64(nil, uint64(i+1))
			a.Send(r)
			r.Service, r.Payload = "count", payload[:rand.N(len(payload))>>rand.N(8)]
			r.Into = make([]byte, len(r.Payload))
			ctx, cancel := context.WithTimeout(f.Context(), rand.N(time.Second))
			defer cancel()
			results[i] = goCall(ctx, a, r)
			sleep(50 * time.Millisecond)
		}
		f.Heal()
		sleep(10 * time.Second)
		require.NoError(f, f.call(a, to("b", "echo")))
		b.Close()
		for i, result := range results {
			runs, err := l.runs[uint64(i+1)], <-result
			switch {
			case err == nil:
				require.Equal(f, 1, runs)
			case strings.Contains(err.Error(), "outcome unknown"):
				require.LessOrEqual(f, runs, 1)
			default:
				require.ErrorIs(f, err, ErrNotSent)
				require.Zero(f, runs)
			}
		}
	})
}

// Regression: the peer seemed reachable while the next dial tried its addresses.
func TestAPeerWithManyAddressesStaysUnreachable(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		for _, address := range []string{"b", "x", "y", "z"} {
			f.Block("a", address)
			a.Learn(b.cfg.Self.Node, address)
		}
		for i := range 400 {
			goCall(f.Context(), a, to("b", "echo"))
			sleep(100 * time.Millisecond)
			require.True(f, i < 200 || len(a.Unreachable()) == 1, "sample %d", i)
		}
	})
}
