package transport

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestCallReturnsTheReply(t *testing.T) {
	inBothModes(t, func(f *fixture) {
		a, b := f.pair()
		for _, size := range []int{1, bufferSize, 100_000, MaxPayload} {
			r := to("b", "echo").on(LaneData)
			r.Message = Message{Head: []byte("head"), Payload: randomBytes(size), Checked: size%2 == 0}
			r.Into = make([]byte, bufferSize)
			reply, err := a.Call(f.Context(), r)
			require.NoError(f, err)
			r.Checked = r.Checked || f.ca != nil
			require.Equal(f, r.Message, reply)
			require.Equal(f, size <= len(r.Into), &reply.Payload[0] == &r.Into[0])
		}
		require.NoError(f, f.call(b, to("a", "echo")), "the hello teaches the address")
		require.NoError(f, f.call(a, to("a", "echo")))
	})
}

func TestHandlerErrors(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		b.Handle("fail", chain.AllRoles, func(_ context.Context, p Peer, m Message) (Message, error) {
			if len(m.Payload) == 0 {
				return Message{Payload: make([]byte, MaxPayload+1)}, nil
			}
			return Message{}, errors.Join(ErrNotSent, errors.New(p.Node.String()))
		})
		var remote *RemoteError
		err := f.call(a, to("b", "fail").with([]byte{1}))
		require.ErrorAs(f, err, &remote)
		require.Contains(f, remote.Text, a.Self().Node.String())
		require.NotErrorIs(f, err, ErrNotSent)

		require.ErrorAs(f, f.call(a, to("b", "fail")), &remote)
		require.Contains(f, remote.Text, "too large")
	})
}

func TestRequestsThatReachNoHandler(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		b.Handle("vote", chain.RoleMaster, echo)
		b.Receive("vote", chain.RoleMaster, func(Peer, Message) { f.Error("a store reached a service for masters") })
		for text, r := range map[string]Request{
			"no such service":    to("b", "missing"),
			"role not permitted": to("b", "vote"),
			"no address":         to("c", "echo"),
			"unknown lane":       to("b", "echo").on(laneCount),
			"name of 0 bytes":    to("b", ""),
			"name of 256 bytes":  to("b", strings.Repeat("x", 256)),
			"too large":          to("b", "echo").with(make([]byte, MaxPayload+1)),
		} {
			a.Send(r)
			err := f.call(a, r)
			require.ErrorIs(f, err, ErrNotSent)
			require.ErrorContains(f, err, text)
		}
	})
}

func TestCancelEndsTheHandler(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		started := handleHang(b)
		ctx, cancel := context.WithCancelCause(f.Context())
		result := goCall(ctx, a, to("b", "hang"))
		handler := <-started
		sleep(time.Minute)
		require.NoError(f, handler.Err(), "pings keep the connection open")

		cancel(ErrNotSent) // another call's error must not become this call's
		err := <-result
		requireUnknown(f, err)
		require.ErrorIs(f, err, context.Canceled)
		synctest.Wait()
		require.Error(f, handler.Err())
	})
}

// stall blocks the route from a to b and fills it, so that further frames stay in the queue.
func (f *fixture) stall(a *Endpoint) {
	f.Block("a", "b")
	require.True(f, a.Send(to("b", "filler").with(make([]byte, 1<<20))))
	synctest.Wait()
}

func TestCallCancelledInTheQueueIsNeverSent(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		started := handleHang(b)
		f.stall(a)
		ctx, cancel := context.WithCancel(f.Context())
		result := goCall(ctx, a, to("b", "hang"))
		cancel()
		require.ErrorIs(f, <-result, ErrNotSent)
		f.Heal()
		require.ErrorIs(f, <-goCall(ctx, a, to("b", "hang")), ErrNotSent)
		require.NoError(f, f.call(a, to("b", "echo")))
		synctest.Wait()
		require.Empty(f, started)
	})
}

func TestFullQueue(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair(func(c *Config) { c.QueueBytes = 10_000 })
		notes := receiveNotes(b)
		require.NoError(f, f.call(a, to("b", "echo").on(LaneIndex)))
		f.stall(a)
		note := to("b", "note").with(make([]byte, 6000))
		require.Equal(f, []bool{true, true, false}, []bool{a.Send(note), a.Send(note), a.Send(note)})
		require.True(f, a.Send(note.on(LaneIndex)), "each lane has its own queue")

		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		patient := goCall(f.Context(), a, to("b", "echo"))
		err := <-goCall(ctx, a, to("b", "echo"))
		require.ErrorIs(f, err, ErrNotSent)
		require.ErrorIs(f, err, context.DeadlineExceeded)

		f.Heal()
		require.NoError(f, <-patient)
		synctest.Wait()
		require.Len(f, notes, 3)
	})
}

func TestLanesDoNotWaitForEachOther(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		release := make(chan struct{})
		defer close(release)
		b.Receive("stuck", chain.AllRoles, func(Peer, Message) { <-release })
		for range 4 {
			a.Send(to("b", "stuck").on(LaneData).with(make([]byte, 1<<20)))
		}
		require.Len(f, goCall(f.Context(), a, to("b", "echo").on(LaneIndex)), 1)
		require.Empty(f, goCall(f.Context(), a, to("b", "echo").on(LaneData)))
	})
}

func TestHandlersAreBounded(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"number": func(c *Config) { c.MaxHandlers = 2 },
		"bytes":  func(c *Config) { c.HandlerBytes = 1500 },
	} {
		t.Run(name, func(t *testing.T) {
			withTLS(t, func(f *fixture) {
				a, b := f.pair(limit)
				started := handleHang(b)
				ctx, cancel := context.WithCancel(f.Context())
				r := to("b", "hang").with(make([]byte, 1000))
				goCall(ctx, a, r)
				goCall(f.Context(), a, r)
				require.ErrorIs(f, f.call(a, r), ErrNotSent)
				require.Len(f, started, 2)
				cancel()
				synctest.Wait()
				require.NoError(f, f.call(a, to("b", "echo")), "a full connection still reads cancellations")
			})
		})
	}
}

func TestIntoIsNotWrittenAfterCallReturns(t *testing.T) {
	inBothModes(t, func(f *fixture) {
		a, b := f.start("a", func(c *Config) { c.Dial = f.blockAfter(50_000) }), f.start("b")
		a.Learn(nodeID("b"), "b")
		started := handleHang(b)
		bystander := goCall(f.Context(), a, to("b", "hang"))

		r := to("b", "echo").with(bytes.Repeat([]byte{1}, 1<<20))
		r.Into = make([]byte, 1<<20)
		ctx, cancel := context.WithCancel(f.Context())
		result := goCall(ctx, a, r)
		cancel()
		synctest.Wait()
		require.Len(f, result, 1, "the call does not wait for the rest of the reply")
		requireUnknown(f, <-result)
		require.EqualValues(f, 1, r.Into[0])
		clear(r.Into)

		f.Heal()
		require.NoError(f, f.call(a, to("b", "echo")))
		require.NotContains(f, string(r.Into), "\x01")
		require.Empty(f, bystander, "the connection survives")
		require.NoError(f, (<-started).Err())
	})
}

// blockAfter returns a dialer for a that blocks the route from b once a has read n bytes.
func (f *fixture) blockAfter(n int) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := f.Dialer("a")(ctx, address)
		return &spyConn{Conn: c, onRead: func(read int) {
			if n > 0 && read >= n {
				f.Block("b", "a")
			}
			n -= read
		}}, err
	}
}

// spyConn reports reads and writes to its optional functions.
type spyConn struct {
	net.Conn
	onRead  func(n int)
	onWrite func(p []byte)
}

func (c *spyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.onRead != nil {
		c.onRead(n)
	}
	return n, err
}

func (c *spyConn) Write(p []byte) (int, error) {
	if c.onWrite != nil {
		c.onWrite(p)
	}
	return c.Conn.Write(p)
}

func TestWriterBatchesSmallFramesAndPassesPayloadsOn(t *testing.T) {
	inPlainText(t, func(f *fixture) {
		payload := make([]byte, 256<<10)
		writes, uncopied := 0, 0
		count := func(p []byte) {
			writes++
			if &p[len(p)-1] == &payload[len(payload)-1] {
				uncopied = len(p)
			}
		}
		a := f.start("a", func(c *Config) {
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				c, err := f.Dialer("a")(ctx, address)
				return &spyConn{Conn: c, onWrite: count}, err
			}
		})
		notes := receiveNotes(f.start("b"))
		a.Learn(nodeID("b"), "b")
		f.Block("a", "b")
		for range 100 {
			a.Send(to("b", "note").with(make([]byte, 100)))
		}
		a.Send(to("b", "note").with(payload))
		f.Heal()
		synctest.Wait()
		require.Len(f, notes, 101)
		require.Equal(f, 4, writes, "protocol name, hello, one full buffer and the rest of the payload")
		require.Greater(f, uncopied, len(payload)-bufferSize)
	})
}

func TestExcludedNodeReachesOnlyOneService(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		b.Handle("map", chain.AllRoles, echo)
		b.Exclude([]chain.NodeID{a.Self().Node}, "map")
		require.ErrorContains(f, f.call(a, to("b", "echo")), errExcluded.Error())
		require.NoError(f, f.call(a, to("b", "map")))
		b.Exclude([]chain.NodeID{nodeID("c")}, "map")
		require.NoError(f, f.call(a, to("b", "echo")))
	})
}

func TestReplyFromChecksTheCertificate(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, _ := f.pair()
		r := to("b", "echo")
		r.ReplyFrom = chain.RoleMaster | chain.RoleStore
		require.NoError(f, f.call(a, r))
		r.ReplyFrom = chain.RoleMaster
		err := f.call(a, r)
		require.ErrorIs(f, err, errRole)
		requireUnknown(f, err)
	})
}

func TestOnlyPlainTextNeedsTheChecksumOfAPayload(t *testing.T) {
	inBothModes(t, func(f *fixture) {
		a, b := f.pair()
		notes := receiveNotes(b)
		a.Send(to("b", "note").with([]byte("payload")))
		require.Equal(f, f.ca != nil, (<-notes).Checked)
	})
}
