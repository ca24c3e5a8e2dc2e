package edge

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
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

func TestWhichNeighborsLoseSlots(t *testing.T) {
	const safe = 4
	here, elsewhere := netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32")
	large, medium := signer{here, "large"}, signer{here, "medium"}
	victims := func(of signer) (n int) {
		var ranked []slowRequest
		for _, by := range slices.Concat(slices.Repeat([]signer{medium}, 10), slices.Repeat([]signer{large}, 20)) {
			ranked = append(ranked, slowRequest{slot: &claim{signer: by}})
		}
		for all := groupBySigner(ranked); ; n++ {
			slot := all.nextVictim(of, safe)
			if slot == nil {
				return n
			}
			require.Equal(t, large, slot.signer)
		}
	}
	require.Equal(t, 20-safe, victims(signer{here, "new"}))
	require.Equal(t, 7, victims(medium), "until it has about as many")
	require.Zero(t, victims(large))
	require.Zero(t, victims(signer{elsewhere, "new"}))
}

// Otherwise a client could spread its requests over many signers.
func TestTheSpellingOfAHeaderDoesNotChangeTheSigner(t *testing.T) {
	for _, value := range []string{
		"AWS4-HMAC-SHA256 Credential=key/20260101/r/s3/aws4_request, SignedHeaders=host, Signature=00",
		"AWS4-HMAC-SHA256   Signature=01,Credential=key/20260101/r/s3/aws4_request,SignedHeaders=host",
	} {
		ex := &exchange{h: &head.Head{Fields: head.Fields{{Name: "authorization", Value: value}}}}
		require.Equal(t, "key", ex.signer().key)
	}
}
