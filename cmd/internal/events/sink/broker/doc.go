// Package broker has what the sinks for Kafka, AMQP, NATS and Redis share: a pool of connections, timeouts, and errors without secrets.
// The package of each broker only implements Conn.
//
// Their client libraries must neither reconnect nor buffer, because events wait only in the tablets. These rules hold instead:
//
//   - A connection carries one batch at a time, so each failure belongs to that batch.
//   - A connection that has failed is reset and never used again. So no unsent message can follow a later event of its key.
//   - The end of a call's context resets its sockets. That ends every wait of a library, also one without a deadline.
//   - No error has a secret of the target in its text.
package broker
