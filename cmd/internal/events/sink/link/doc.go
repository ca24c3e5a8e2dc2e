// Package link makes a sink from the connections to a broker. The package of each broker only implements Conn.
//
// The client libraries neither reconnect nor buffer here, because the rows of the backlog are the only buffer. These rules hold instead:
//
//   - A connection carries one batch at a time, so each failure belongs to that batch.
//   - A connection that has failed is reset and never used again. So no unsent message can follow a later event of its key.
//   - The end of a call's context resets its sockets. That ends every wait of a library, also one without a deadline.
//   - No error has a secret of the target in its text.
package link
