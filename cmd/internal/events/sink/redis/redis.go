package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/broker"
	"catena/cmd/internal/events/target"
)

const (
	defaultPort = "6379"
	timeLayout  = "2006-01-02T15:04:05.000Z"
)

// Open returns the sink of a Redis target.
func Open(t target.Target) (sink.Sink, error) { return broker.NewSink(t, connect), nil }

type conn struct {
	client redigo.Conn
	key    string
	isList bool
	// lacksScripts is set once a plain command has worked where the script has not.
	lacksScripts bool
}

func connect(ctx context.Context, t target.Target, dialer *broker.Dialer) (broker.Conn, error) {
	tlsConfig, err := broker.TLSConfig(t)
	if err != nil {
		return nil, err
	}
	address := t.Text("address")
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
	}
	socket, err := dialer.DialTLS(ctx, address, tlsConfig)
	if err != nil {
		return nil, err
	}
	c := &conn{client: redigo.NewConn(socket, 0, 0), key: t.Text("key"), isList: t.Text("format") == "access"}
	if err := c.authenticate(t.Text("user"), t.Text("password")); err != nil {
		c.Close()
		return nil, fmt.Errorf("authenticate at %s: %w", address, err)
	}
	return c, nil
}

func (c *conn) authenticate(user, password string) (err error) {
	if user != "" {
		_, err = c.client.Do("AUTH", user, password)
	} else if password != "" {
		_, err = c.client.Do("AUTH", password)
	}
	return err
}

func (c *conn) Check(context.Context) error {
	if err := c.checkType(); err != nil {
		return fmt.Errorf("key %q: %w", c.key, err)
	}
	if err := c.checkWrite(); err != nil {
		return fmt.Errorf("key %q: %w", c.key, err)
	}
	return nil
}

func (c *conn) checkType() error {
	want := "hash"
	if c.isList {
		want = "list"
	}
	got, err := redigo.String(c.client.Do("TYPE", c.key))
	if err != nil {
		return err
	}
	if got != want && got != "none" {
		return fmt.Errorf("it is a %s, but the format needs a %s", got, want)
	}
	return nil
}

// checkWrite queues a write in a transaction, and discards it. That finds a missing right, a replica, and a full server.
func (c *conn) checkWrite() error {
	_, err := c.client.Do("MULTI")
	if errors.As(err, new(redigo.Error)) {
		return nil // events need no transactions, so a user or a proxy may lack them
	}
	if err != nil {
		return err
	}
	name, args := c.command(sink.Message{})
	if _, err := c.client.Do(name, args...); err != nil {
		return err
	}
	_, err = c.client.Do("DISCARD")
	if errors.As(err, new(redigo.Error)) {
		return nil // the end of the connection discards it too
	}
	return err
}

// Send falls back to plain commands, because the user or a proxy may lack scripts or their keys.
func (c *conn) Send(_ context.Context, batch []sink.Message) []error {
	if c.isList || c.lacksScripts {
		return c.send(batch, c.command)
	}
	results := c.send(batch, c.orderedCommand)
	var refused []int
	var again []sink.Message
	for i, err := range results {
		if errors.As(err, new(redigo.Error)) {
			refused, again = append(refused, i), append(again, batch[i])
		}
	}
	for i, err := range c.send(again, c.command) {
		results[refused[i]] = err
		c.lacksScripts = c.lacksScripts || err == nil
	}
	return results
}

func (c *conn) send(batch []sink.Message, command func(sink.Message) (string, []any)) []error {
	for _, m := range batch {
		name, args := command(m)
		if err := c.client.Send(name, args...); err != nil {
			return sink.FailAll(len(batch), err)
		}
	}
	if err := c.client.Flush(); err != nil {
		return sink.FailAll(len(batch), err)
	}
	results := make([]error, len(batch))
	for i := range batch {
		if _, err := c.client.Receive(); err != nil {
			results[i] = fmt.Errorf("key %q: %w", c.key, err)
		}
	}
	return results
}

func (c *conn) command(m sink.Message) (name string, args []any) {
	field := m.Bucket + "/" + m.Key
	switch {
	case m.IsTest: // neither format has a place for it
		return "PING", nil
	case c.isList:
		return "RPUSH", []any{c.key, fmt.Appendf(nil, `[{"Event":[%s],"EventTime":%q}]`, m.Record, m.Time.UTC().Format(timeLayout))}
	case m.IsRemoval:
		return "HDEL", []any{c.key, field}
	}
	return "HSET", []any{c.key, field, fmt.Appendf(nil, `{"Records":[%s]}`, m.Record)}
}

func (c *conn) Close() {
	_ = c.client.Close() // every message has its result
}
