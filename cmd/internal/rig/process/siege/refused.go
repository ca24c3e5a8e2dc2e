package siege

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
)

// refusals returns attacks with requests that the server refuses only after some work. Each sends
// at most 100 requests and 25 MiB per second.
func refusals() []Attack {
	return []Attack{
		{Name: "wrong-signature", Connections: 50, PerSecond: 100, Fast: true, misuse: wrongSignature},
		{Name: "wrong-digest", Connections: 10, PerSecond: 10, Fast: true, misuse: wrongDigest},
		{Name: "huge-body", Connections: 50, PerSecond: 50, Fast: true, misuse: hugeBody},
		{Name: "huge-head", Connections: 50, PerSecond: 50, Fast: true, misuse: hugeHead},
	}
}

// refusedBody is sent with its own digests and a wrong signature, or with the digests of another
// body.
var (
	refusedBody    = make([]byte, 256<<10)
	refusedDigests = digestsOf(refusedBody)
	otherDigests   = digestsOf([]byte("another body"))
)

// wrongSignature sends a body that is signed with a wrong secret.
func wrongSignature(_ context.Context, t *Target, c net.Conn) int {
	return send(c, t.signed(http.MethodPut, "/"+t.Bucket+"/refused", "wrong", len(refusedBody), refusedDigests), refusedBody)
}

// wrongDigest sends a valid signature for another body. The server must read the whole body to
// notice this.
func wrongDigest(_ context.Context, t *Target, c net.Conn) int {
	return send(c, t.signed(http.MethodPut, "/"+t.Bucket+"/refused", t.SecretKey, len(refusedBody), otherDigests), refusedBody)
}

// hugeBody announces an object of 1 TiB.
func hugeBody(_ context.Context, t *Target, c net.Conn) int {
	return send(c, presigned(http.MethodPut, t.PutURL, 1<<40))
}

// hugeHead sends a head of 256 KiB.
func hugeHead(_ context.Context, t *Target, c net.Conn) int {
	return send(c, fmt.Appendf(nil, "GET / HTTP/1.1\r\nHost: %s\r\nX-Padding: ", t.S3), hugePadding)
}

var hugePadding = append(bytes.Repeat([]byte("a"), 256<<10), "\r\n\r\n"...)
