// Package edge is the HTTP server of the S3 API. It manages connections, request heads, limits,
// deadlines and authentication, and it writes all responses.
//
// A net.Conn below fasthttp reads request heads and parses them with our own strict parser
// (package head). fasthttp only ever parses a constant head that this net.Conn gives it, so no
// byte of a client reaches fasthttp's parser. fasthttp runs the connections and writes the
// responses.
//
// fasthttp does not parse the heads of clients because it accepts some that a proxy in front of it
// may read differently, such as Content-Length together with Transfer-Encoding. Our parser must
// check the raw bytes in any case. A second parser would only add a second opinion, and time: the
// constant head takes 0.5 % of an empty GET, a client's head would take 1.3 % (BenchmarkHead and
// BenchmarkFront).
//
// A request is refused at the first check that fails. The order is: framing, route, signature,
// operation not implemented, authorization, handler. A CORS preflight is answered after the route (cors.go). The
// signature of a form is in its body (form.go). A health probe is answered after the framing (health.go).
//
// Guarantees:
//   - A Handler gets an immutable, authenticated *Request and returns (*Response, error). It cannot
//     write a response itself, and has no other access to the body or the principal.
//   - After each response the rest of the body is drained (up to 64 KiB) or the connection is
//     closed. So body bytes are never executed as a request.
//   - Every response has an x-amz-request-id. The handler's context has the same id (RequestID).
//   - Every response has a Server-Timing header (package stage), unless access was refused.
//   - A panic in a handler results in 500 InternalError and a closed connection.
//   - The status of a streamed response is sent after its first frame has been read. If the stream
//     fails later, the connection is closed before Content-Length is reached. Metrics, log and audit log show why (Abort).
//   - Every read and write on a connection has a deadline.
//
// Overload. Clients that send or read little cannot block others:
//   - A request in progress holds a slot. A connection without a slot can be evicted when another
//     client needs its place. Such connections are idle, have an incomplete head or a stalled TLS
//     handshake, or are being drained after a response. Those without a valid signature so far are evicted
//     first, and among them those of the networks that have the most (connTable). New connections wait
//     rather than evict a TLS handshake that has just begun (handshakeGrace).
//   - TLS handshakes and messages need much processor time, so networks take turns (handshakeConn).
//   - Only a few requests are authenticated at once, and networks take turns, so that a client with a thousand
//     connections does not keep as many goroutines runnable (arrivals.go).
//   - Uploads take turns for the processors, one for each 256 KiB that they hash (hashing.go). Networks alternate, also for
//     the frames of downloads (downloads.go).
//   - Networks take turns to send frames to data chains (FrameTurns). While too many uploads wait for the disks, the
//     networks that cause it get SlowDown for new ones (backlog.go).
//   - After authentication, networks that share presigned URLs with others count as one, except for downloads (party.go).
//   - Networks that use the same key or account share its turns (credential.go).
//   - Bytes that nobody needs, and chunks of a few bytes, are read at a rate of which networks get equal shares (surplus).
//   - Requests wait for a slot in a queue, in which client networks take turns. One network cannot
//     use all slots (slots).
//   - While slots are scarce, an upload takes one only after the start of its body has arrived (awaitBody).
//   - A request that waits longer preempts one of the network with the most slots, so that a few
//     networks cannot use all slots either (fairness). Within a network, it preempts one of the credential with the most (neighbors.go).
//   - A request ends when its client has received almost all of the response, not when the kernel
//     has buffered it. If the client is disconnected, the kernel discards the rest (awaitReader,
//     conn.reset).
//   - After the last response, a connection waits without a slot until its client has received all of
//     it. The time is limited, and so is the number of such connections of a network (connTable.linger).
//   - A request of a slow client loses its slot when another request needs it (slots). An upload
//     then gets RequestTimeout, and a download is aborted. Only a request of the same network, or
//     of one that holds less, can take its slot or memory (budget.mayEnd).
//   - A request that waits for other requests (Semaphore) loses its slot too. It gets SlowDown. For the
//     first two seconds, a write does not lose it to a similar one of the same client (writeKind).
//   - A request that waits for something to report, such as a long poll, has no slot meanwhile (Request.Idle, Endless).
//   - After a few wrong signatures with a short secret, the requests of that network with that key wait without a slot (guesses.go).
//   - A request is cancelled soon after its client has disconnected (disconnectWatch).
//   - Documents share memory, for which networks take turns. A request waits without a slot. A request that waits
//     for a slow client, or for long, is ended when another one needs the memory (budget).
//   - When a store is full, large uploads of the client that holds the most space there are ended. They get SlowDown,
//     and so does the refused request, because there will be space soon (makeRoom).
//   - No error of accept(2) stops a listener.
//   - All these events are counted. One log line per second has the numbers (overloadLog).
package edge
