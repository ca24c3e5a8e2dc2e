package edge

import (
	"context"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

// Regression: uploads with a leaked URL held all slots of an address, and none was slow. Other clients behind that address got 503
// until their retries ran out.
func TestALeakedURLDoesNotKeepItsNeighborsOut(t *testing.T) {
	const address = "192.0.2.1"
	seen := &turnedAway{}
	inBubble(t, Config{MaxRequests: 16, Observer: seen}, func(t *testing.T, p *pipes, srv *Server) {
		makeBucket(t, p)
		leaked := presignedRequest("PUT", "/bkt/k", strings.Repeat("x", 10<<20))[0]
		defer sendFrom(t, p, address, leaked, 40, 140<<10)()
		time.Sleep(3 * time.Second)
		require.Zero(t, seen.get(RequestPreempted), "the uploads do not preempt each other")
		for range 10 {
			resp, _ := p.dialFrom(t, address).do(t, "GET", signed("GET", host, "/bkt/absent", ""))
			require.Equal(t, 404, resp.StatusCode)
			time.Sleep(time.Second) // the uploads take the slot back
		}
		require.Equal(t, 10, seen.get(RequestPreempted))
		require.EqualValues(t, 2, freeOf(srv.slots.queue), "no slot was lost or added")
	})
}

// holding returns n slots of requests from one network. They have the access key and its origin.
func holding(n int, key, origin string, auth sigv4.AuthKind) (ranked []slowRequest) {
	for range n {
		ex := &exchange{req: &Request{Auth: auth, Principal: sigv4.Principal{AccessKey: key, Origin: origin}}}
		ex.isAuthenticated.Store(true)
		ranked = append(ranked, slowRequest{slot: &claim{ex: ex, from: &network{}}})
	}
	return ranked
}

func TestWhichNeighborsLoseSlots(t *testing.T) {
	const header, url = sigv4.AuthHeader, sigv4.AuthPresigned
	medium := holding(10, "medium", "medium", header)
	sessions := slices.Concat(medium, holding(7, "s1", "large", header), holding(7, "s2", "large", header), holding(6, "s3", "large", header))
	for name, tt := range map[string]struct {
		ranked []slowRequest
		key    string
		want   int
	}{
		"until the network has an eighth":       {sessions, "new", 30 - 128/safeNetworkShare},
		"until the waiter has about as many":    {sessions, "medium", 7},
		"not to a session of the same key":      {sessions, "s3", 0},
		"the URLs of a key to its own requests": {slices.Concat(medium, holding(20, "medium", "medium", url)), "medium", 7},
		"not to other URLs":                     {slices.Concat(holding(1, "a", "a", url), holding(20, "b", "b", url)), "", 0},
		"not in a small network":                {medium, "new", 0},
		"not in a network without slots":        {nil, "new", 0},
	} {
		n, victims := groupNeighbors(tt.ranked)[netip.Prefix{}], 0
		for ; ; victims++ {
			slot := n.nextVictim(tt.key, fairness{total: 128})
			if slot == nil {
				break
			}
			require.NotEqual(t, credential{isKnown: true, origin: "medium"}, slot.ex.credential(), name)
		}
		require.Equal(t, tt.want, victims, name)
	}
}

// Regression: IAM changes kept their slots while they waited for each other, and nothing could end them.
func TestRequestsThatWaitInAHandlerCanBePreempted(t *testing.T) {
	cfg := Config{MaxRequests: 16, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key != "busy" {
			return NoContent(404), nil
		}
		defer stage.Wait(ctx)()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the busy requests
		for i := range 16 {
			io.WriteString(p.dialFrom(t, floodAddress(i%2)), signed("GET", host, "/bkt/busy", ""))
		}
		time.Sleep(time.Second)
		resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "GET", signed("GET", host, "/bkt/absent", ""))
		require.Equal(t, 404, resp.StatusCode)
	})
}

// Otherwise a client could pose as many signers.
func TestTheSpellingOfAHeaderDoesNotChangeTheSigner(t *testing.T) {
	for _, value := range []string{
		"AWS4-HMAC-SHA256 Credential=key/20260101/r/s3/aws4_request, SignedHeaders=host, Signature=00",
		"AWS4-HMAC-SHA256   Signature=01,Credential=key/20260101/r/s3/aws4_request,SignedHeaders=host",
	} {
		ex := &exchange{h: &head.Head{Fields: head.Fields{{Name: "authorization", Value: value}}}}
		require.Equal(t, "key", ex.signer().key)
	}
}
