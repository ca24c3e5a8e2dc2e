package broker_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/amqp"
	"catena/cmd/internal/events/sink/broker"
	"catena/cmd/internal/events/sink/kafka"
	"catena/cmd/internal/events/sink/nats"
	"catena/cmd/internal/events/sink/redis"
	"catena/cmd/internal/events/target"
)

const password = "open-sesame"

func messages(n int) []sink.Message {
	batch := make([]sink.Message, n)
	for i := range batch {
		batch[i] = sink.Message{ID: strconv.Itoa(i), Bucket: "b", Key: strconv.Itoa(i), Body: []byte("{}"), Record: []byte("{}")}
	}
	return batch
}

// faultyBroker records what its connections get, and answers with the function result.
type faultyBroker struct {
	result       func(conn int, m sink.Message) error
	batches      []string
	opened, ends int
}

type faultyConn struct {
	broker *faultyBroker
	id     int
}

func (b *faultyBroker) sink() sink.Sink {
	t := target.Target{Name: "t", Kind: target.Redis, Options: map[string]string{"password": password}}
	return broker.NewSink(t, func(context.Context, target.Target, *broker.Dialer) (broker.Conn, error) {
		b.opened++
		return faultyConn{broker: b, id: b.opened}, nil
	})
}

func (c faultyConn) Send(_ context.Context, batch []sink.Message) (results []error) {
	c.broker.batches = append(c.broker.batches, fmt.Sprintf("%d on %d", len(batch), c.id))
	for _, m := range batch {
		results = append(results, c.broker.result(c.id, m))
	}
	return results
}

func (c faultyConn) Check(context.Context) error { return c.broker.result(c.id, sink.Message{}) }
func (c faultyConn) Close()                      { c.broker.ends++ }

func TestOnlyAFailureReplacesAConnection(t *testing.T) {
	b := &faultyBroker{result: func(int, sink.Message) error { return nil }}
	s := b.sink()
	require.NoError(t, errors.Join(s.Send(t.Context(), messages(broker.MaxBatch+1))...))

	b.result = func(int, sink.Message) error { return sink.Refuse(errors.New("too large")) }
	require.True(t, sink.IsRefused(s.Send(t.Context(), messages(1))[0]))

	b.result = func(conn int, m sink.Message) error {
		if conn == 1 && m.Key != "0" {
			return io.EOF
		}
		return nil
	}
	require.Equal(t, make([]error, 3), s.Send(t.Context(), messages(3)))
	require.Equal(t, []string{"512 on 1", "1 on 1", "1 on 1", "3 on 1", "2 on 2"}, b.batches)

	require.NoError(t, s.Close())
	require.Error(t, s.Send(t.Context(), messages(1))[0])
	require.Equal(t, 2, b.opened)
	require.Equal(t, 2, b.ends)
}

func TestErrorsHaveNoSecret(t *testing.T) {
	cause := errors.New("unknown command AUTH " + password)
	for _, fault := range []error{cause, sink.Refuse(cause)} {
		b := &faultyBroker{result: func(int, sink.Message) error { return fault }}
		s := b.sink()
		for _, err := range []error{s.Check(t.Context()), s.Send(t.Context(), messages(1))[0]} {
			require.EqualError(t, err, "unknown command AUTH ***")
			require.Equal(t, sink.IsRefused(fault), sink.IsRefused(err))
		}
		require.NoError(t, s.Close())
	}
}

func TestIsolationRefusesExactlyTheLargeMessages(t *testing.T) {
	errLarge := errors.New("too large")
	rapid.Check(t, func(t *rapid.T) {
		isLarge := rapid.SliceOfN(rapid.Bool(), 1, 40).Draw(t, "isLarge")
		batch := messages(len(isLarge))
		for i := range batch {
			batch[i].IsTest = isLarge[i]
		}
		confirmed := map[string]int{}
		results := broker.SendIsolating(batch, func(err error) bool { return errors.Is(err, errLarge) }, func(part []sink.Message) []error {
			results := make([]error, len(part))
			hasLarge := slices.ContainsFunc(part, func(m sink.Message) bool { return m.IsTest })
			for i, m := range part {
				if m.IsTest || hasLarge && rapid.Bool().Draw(t, "failsToo") {
					results[i] = errLarge
				} else {
					confirmed[m.ID]++
				}
			}
			return results
		})
		for i, m := range batch {
			require.Equal(t, isLarge[i], sink.IsRefused(results[i]))
			require.Equal(t, !isLarge[i], results[i] == nil && confirmed[m.ID] == 1)
		}
	})
}

// forEachKind runs a test with the real sink of each kind. Its broker is a listener of the test.
func forEachKind(t *testing.T, test func(*testing.T, net.Listener, sink.Sink)) {
	for kind, open := range map[target.Kind]sink.Opener{target.Kafka: kafka.Open, target.AMQP: amqp.Open, target.NATS: nats.Open, target.Redis: redis.Open} {
		t.Run(string(kind), func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer l.Close()
			address := l.Addr().String()
			normal, err := target.Target{Name: "t", Kind: kind, Options: map[target.Kind]map[string]string{
				target.Kafka: {"brokers": address, "topic": "t"},
				target.AMQP:  {"url": "amqp://u:" + password + "@" + address, "exchange": "e"},
				target.NATS:  {"address": address, "subject": "s"},
				target.Redis: {"address": address, "key": "k"},
			}[kind]}.Normalize()
			require.NoError(t, err)
			s, err := open(normal)
			require.NoError(t, err)
			defer s.Close()
			test(t, l, s)
		})
	}
}

func TestASilentBrokerConfirmsNothing(t *testing.T) {
	forEachKind(t, func(t *testing.T, l net.Listener, s sink.Sink) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		for _, err := range s.Send(ctx, messages(3)) {
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.False(t, sink.IsRefused(err))
		}
	})
}

func TestCloseEndsASendWhileItWaits(t *testing.T) {
	forEachKind(t, func(t *testing.T, l net.Listener, s sink.Sink) {
		var results []error
		var sending sync.WaitGroup
		sending.Go(func() { results = s.Send(t.Context(), messages(1)) })
		conn, err := l.Accept()
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, s.Close())
		sending.Wait()
		require.Error(t, results[0])
		require.NotContains(t, results[0].Error(), password)

		require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Minute)))
		_, err = io.Copy(io.Discard, conn)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the socket is still open")
	})
}
