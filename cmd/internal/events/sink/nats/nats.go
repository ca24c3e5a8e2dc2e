package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/broker"
	"catena/cmd/internal/events/target"
)

// greetingTime bounds the handshake with one server, so that a frozen one does not hide the others.
const greetingTime = 5 * time.Second

// codeTooLarge is JetStream's error for a message above the stream's max_msg_size.
const codeTooLarge jetstream.ErrorCode = 10054

// Open returns the sink of a NATS target.
func Open(t target.Target) (sink.Sink, error) { return broker.NewSink(t, connect), nil }

type conn struct {
	name, subject string
	client        *natsgo.Conn
	// stream is nil without JetStream.
	stream jetstream.JetStream
	// health ends when the server reports an error or the connection closes. No reply follows either.
	health context.Context
}

// connect also serves a server that demands TLS from a target without the option. The library then begins TLS by itself, but it
// takes further CAs only from a client that demands TLS too.
func connect(_ context.Context, t target.Target, dialer *broker.Dialer) (broker.Conn, error) {
	c, err := dial(t, dialer)
	if !errors.Is(err, natsgo.ErrTLS) || t.Bool("tls") || len(t.GatewayCAs) == 0 {
		return c, err
	}
	t.Options = maps.Clone(t.Options)
	t.Options["tls"] = "on"
	return dial(t, dialer)
}

func dial(t target.Target, dialer *broker.Dialer) (broker.Conn, error) {
	options, err := securityOptions(t)
	if err != nil {
		return nil, err
	}
	health, fail := context.WithCancelCause(context.Background())
	options = append(options,
		natsgo.Name("catena"),
		natsgo.NoReconnect(),
		natsgo.IgnoreDiscoveredServers(),
		natsgo.SetCustomDialer(dialer),
		natsgo.SkipHostLookup(), // the library's lookup has no deadline
		natsgo.Timeout(greetingTime),
		natsgo.ErrorHandler(func(_ *natsgo.Conn, _ *natsgo.Subscription, err error) { fail(err) }),
		natsgo.ClosedHandler(func(client *natsgo.Conn) { fail(cmp.Or(client.LastError(), natsgo.ErrConnectionClosed)) }),
	)
	client, err := natsgo.Connect(t.Text("address"), options...)
	if err != nil {
		fail(err)
		return nil, fmt.Errorf("connect to %s: %w", t.Address(), err)
	}
	c := &conn{name: t.Name, subject: t.Text("subject"), client: client, health: health}
	if !t.Bool("jetstream") {
		return c, nil
	}
	c.stream, err = jetstream.New(client)
	if err != nil {
		client.Close()
		return nil, err
	}
	return c, nil
}

func securityOptions(t target.Target) ([]natsgo.Option, error) {
	options := []natsgo.Option{natsgo.UserInfo(t.Text("username"), t.Text("password")), natsgo.Token(t.Text("token"))}
	if file := t.Text("user_credentials"); file != "" {
		options = append(options, natsgo.UserCredentials(file))
	}
	if file := t.Text("nkey_seed"); file != "" {
		option, err := natsgo.NkeyOptionFromSeed(file)
		if err != nil {
			return nil, fmt.Errorf("nkey_seed: %w", err)
		}
		options = append(options, option)
	}
	tlsConfig, err := broker.TLSConfig(t)
	if err != nil {
		return nil, err
	}
	if tlsConfig != nil {
		options = append(options, natsgo.Secure(tlsConfig))
	}
	if t.Bool("tls_handshake_first") {
		options = append(options, natsgo.TLSHandshakeFirst())
	}
	return options, nil
}

// watch returns a context that also ends with the connection's health, and with its cause.
func (c *conn) watch(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.health, func() { cancel(context.Cause(c.health)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

func (c *conn) Check(ctx context.Context) error {
	if c.stream == nil {
		return nil
	}
	ctx, cancel := c.watch(ctx)
	defer cancel()
	_, err := c.stream.StreamNameBySubject(ctx, c.subject)
	switch {
	case errors.Is(context.Cause(ctx), natsgo.ErrPermissionViolation):
		return nil // a user may publish without the right to list streams
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return c.noStream()
	case errors.Is(err, natsgo.ErrNoResponders):
		return errors.New("the server or the account has no JetStream")
	}
	return err
}

func (c *conn) noStream() error {
	return fmt.Errorf("no stream of JetStream takes the subject %s", c.subject)
}

func (c *conn) Send(ctx context.Context, batch []sink.Message) []error {
	if c.stream == nil {
		return c.publish(ctx, batch)
	}
	return c.store(ctx, batch)
}

// publish confirms a batch with a ping. The server works in order, so it reports a forbidden subject before it answers.
func (c *conn) publish(ctx context.Context, batch []sink.Message) []error {
	results := make([]error, len(batch))
	for i, m := range batch {
		results[i] = c.classify(c.client.Publish(c.subject, m.Body))
	}
	flushErr := c.client.FlushWithContext(ctx)
	failure := cmp.Or(c.client.LastError(), flushErr)
	for i := range results {
		results[i] = cmp.Or(results[i], failure)
	}
	return results
}

func (c *conn) store(ctx context.Context, batch []sink.Message) []error {
	ctx, cancel := c.watch(ctx)
	defer cancel()
	results := make([]error, len(batch))
	acks := make([]jetstream.PubAckFuture, len(batch))
	for i, m := range batch {
		// The id has the target's name, because two targets may send the same event to one stream.
		id := jetstream.WithMsgID(m.ID + "-" + c.name)
		// A retry of the library could outlive the call.
		acks[i], results[i] = c.stream.PublishAsync(c.subject, m.Body, id, jetstream.WithRetryAttempts(0))
	}
	for i, ack := range acks {
		if results[i] == nil {
			results[i] = await(ctx, ack)
		}
		results[i] = c.classify(results[i])
	}
	return results
}

func await(ctx context.Context, ack jetstream.PubAckFuture) error {
	select {
	case <-ack.Ok():
		return nil
	case err := <-ack.Err():
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *conn) classify(err error) error {
	answer, isAnswer := errors.AsType[*jetstream.APIError](err)
	switch {
	case errors.Is(err, natsgo.ErrMaxPayload):
		return sink.Refuse(fmt.Errorf("the message is larger than the server's max_payload of %d bytes", c.client.MaxPayload()))
	case isAnswer && answer.ErrorCode == codeTooLarge:
		return sink.Refuse(err)
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return c.noStream()
	}
	return err
}

func (c *conn) Close() { c.client.Close() }
