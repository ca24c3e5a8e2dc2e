package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/broker"
	"catena/cmd/internal/events/target"
)

var errRejected = errors.New("the broker has rejected the message: a queue may be full or unavailable")

// Open returns the sink of an AMQP target.
func Open(t target.Target) (sink.Sink, error) { return broker.NewSink(t, connect), nil }

type conn struct {
	target     target.Target
	connection *amqp091.Connection
	// The broker closes the channel at each error, and sends the reason to closes.
	channel *amqp091.Channel
	closes  chan *amqp091.Error
	returns chan amqp091.Return
	blocks  chan amqp091.Blocking
}

func connect(_ context.Context, t target.Target, dialer *broker.Dialer) (broker.Conn, error) {
	config, err := configure(t)
	if err != nil {
		return nil, err
	}
	config.Dial = dialer.Dial
	connection, err := amqp091.DialConfig(t.Text("url"), config)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", t.Address(), err)
	}
	c := &conn{target: t, connection: connection}
	c.blocks = connection.NotifyBlocked(make(chan amqp091.Blocking, broker.MaxBatch))
	if err := c.ensureExchange(); err != nil {
		c.Close()
		return nil, fmt.Errorf("exchange %q: %w", t.Text("exchange"), err)
	}
	return c, nil
}

// configure merges the TLS options with RabbitMQ's parameters in the URL. The options take precedence.
func configure(t target.Target) (amqp091.Config, error) {
	config := amqp091.Config{Properties: amqp091.NewConnectionProperties()}
	config.Properties.SetClientConnectionName("catena")
	uri, err := amqp091.ParseURI(t.Text("url"))
	if err != nil {
		return config, fmt.Errorf("option url: %w", err)
	}
	if uri.Scheme != "amqps" {
		return config, nil
	}
	files := sink.TLSOptionsOf(t)
	files.CA = cmp.Or(files.CA, uri.CACertFile)
	if files.Cert == "" {
		files.Cert, files.Key = uri.CertFile, uri.KeyFile
	}
	config.TLSClientConfig, err = sink.TLSConfig(files)
	if err != nil {
		return config, err
	}
	config.TLSClientConfig.ServerName = uri.ServerName
	return config, nil
}

// ensureExchange declares the exchange only if it is missing. Declaring an existing one would fail
// if its consumers have chosen other properties, or if the user may only publish.
func (c *conn) ensureExchange() error {
	if err := c.ensureChannel(); err != nil {
		return err
	}
	t := c.target
	name, kind := t.Text("exchange"), t.Text("exchange_type")
	if name == "" {
		return nil // the default exchange always exists
	}
	err := c.channel.ExchangeDeclarePassive(name, kind, false, false, false, false, nil)
	if !hasCode(err, amqp091.NotFound) {
		return err
	}
	if err := c.ensureChannel(); err != nil {
		return err
	}
	return c.channel.ExchangeDeclare(name, kind, t.Bool("durable"), t.Bool("auto_deleted"), t.Bool("internal"), false, nil)
}

func (c *conn) ensureChannel() error {
	if c.channel != nil && !c.channel.IsClosed() {
		return nil
	}
	channel, err := c.connection.Channel()
	if err != nil {
		return err
	}
	c.channel = channel
	c.closes = channel.NotifyClose(make(chan *amqp091.Error, 1))
	// The library drops a return that does not fit, and its message would count as delivered.
	c.returns = channel.NotifyReturn(make(chan amqp091.Return, broker.MaxBatch))
	return channel.Confirm(false)
}

// Check has nothing to add: AMQP cannot list the bindings of an exchange.
func (c *conn) Check(context.Context) error { return nil }

func (c *conn) Send(ctx context.Context, batch []sink.Message) []error {
	return broker.SendIsolating(batch, isTooLarge, func(part []sink.Message) []error { return c.publish(ctx, part) })
}

func (c *conn) publish(ctx context.Context, batch []sink.Message) []error {
	if err := c.ensureChannel(); err != nil {
		return sink.FailAll(len(batch), err)
	}
	t := c.target
	var confirmations []*amqp091.DeferredConfirmation
	var publishErr error
	for _, m := range batch {
		confirmation, err := c.channel.PublishWithDeferredConfirm(t.Text("exchange"), t.Text("routing_key"), t.Bool("mandatory"), false, c.publishing(m))
		if err != nil {
			publishErr = err
			break
		}
		confirmations = append(confirmations, confirmation)
	}
	isAcked := make([]bool, len(batch))
	for i, confirmation := range confirmations {
		isAcked[i], _ = confirmation.WaitContext(ctx) // it fails only when ctx ends
	}
	// The broker returns a message before it acknowledges it.
	isReturned := map[string]bool{}
	for _, r := range drain(c.returns) {
		isReturned[r.MessageId] = true
	}
	failure := cmp.Or(c.failure(ctx), publishErr, errRejected)
	results := make([]error, len(batch))
	for i, m := range batch {
		if !isAcked[i] {
			results[i] = failure
		} else if isReturned[m.ID] {
			results[i] = c.unroutable(m)
		}
	}
	return results
}

func (c *conn) publishing(m sink.Message) amqp091.Publishing {
	mode := amqp091.Persistent
	if c.target.Text("delivery_mode") == "1" {
		mode = amqp091.Transient
	}
	return amqp091.Publishing{
		Headers:      amqp091.Table{"minio-bucket": m.Bucket, "minio-event": m.Event},
		ContentType:  "application/json",
		DeliveryMode: mode,
		MessageId:    m.ID,
		Body:         m.Body,
	}
}

// failure returns why the broker has stopped acknowledging messages, or nil if it has not.
func (c *conn) failure(ctx context.Context) error {
	if blocks := drain(c.blocks); len(blocks) > 0 && ctx.Err() != nil {
		if last := blocks[len(blocks)-1]; last.Active {
			return broker.StallError("the broker blocks publishers: " + last.Reason)
		}
	}
	if !c.channel.IsClosed() {
		return ctx.Err()
	}
	select {
	case reason := <-c.closes:
		if reason == nil {
			return amqp091.ErrClosed
		}
		return fmt.Errorf("exchange %q: %w", c.target.Text("exchange"), reason)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// unroutable returns the error for a returned message. Only a headers exchange routes by the message.
// Any other one returns all messages alike, so they wait until a queue is bound.
func (c *conn) unroutable(m sink.Message) error {
	t := c.target
	if t.Text("exchange_type") == amqp091.ExchangeHeaders {
		if m.IsTest {
			return nil // consumers bind the events that they want
		}
		return sink.Refuse(fmt.Errorf("no queue of exchange %q matches the message's headers: bind one, or set mandatory=off to discard such messages", t.Text("exchange")))
	}
	return fmt.Errorf("no queue is bound to exchange %q for the routing key %q: bind one, or set mandatory=off to discard such messages", t.Text("exchange"), t.Text("routing_key"))
}

// isTooLarge relies on the size being the only precondition that these messages can fail.
func isTooLarge(err error) bool {
	return hasCode(err, amqp091.PreconditionFailed) || hasCode(err, amqp091.ContentTooLarge)
}

func hasCode(err error, code int) bool {
	reason, ok := errors.AsType[*amqp091.Error](err)
	return ok && reason.Code == code
}

// drain returns the buffered values of a channel that has no other reader.
func drain[T any](c chan T) []T {
	values := make([]T, len(c))
	for i := range values {
		values[i] = <-c
	}
	return values
}

func (c *conn) Close() {
	_ = c.connection.Close() // every message has its result
}
