package edge

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/sigv4"
)

// Regression: each of 300 addresses with the same key had its own turn, so the large requests of others timed out.
func TestAKeyWithManyAddressesHasOneTurn(t *testing.T) {
	b := newBudget(1, 1)
	b.inOrder = true
	var claims []*claim
	names := map[*claim]string{}
	add := func(name, key string, kind sigv4.AuthKind, address int) {
		ex := &exchange{req: &Request{Principal: sigv4.Principal{Origin: key}, Auth: kind}}
		c := b.claim(ex, clientNetwork(netip.MustParseAddr(floodAddress(address))), 1)
		claims, names[c] = append(claims, c), name
	}
	for i, name := range strings.Fields("a0 a1 a2 a3 a4") {
		add(name, "a", sigv4.AuthHeader, i)
	}
	add("b0", "b", sigv4.AuthHeader, 10)
	add("b1", "b", sigv4.AuthHeader, 10)
	add("url0", "a", sigv4.AuthPresigned, 11)
	add("url1", "a", sigv4.AuthPresigned, 12)
	var order []string
	for len(claims) > 0 {
		i := slices.IndexFunc(claims, (*claim).isReady)
		order = append(order, names[claims[i]])
		claims[i].release()
		claims = slices.Delete(claims, i, i+1)
	}
	require.Equal(t, strings.Fields("a0 a1 b0 url0 a2 b1 url1 a3 a4"), order)
}

// Regression: an account queued 600 slow DeleteObjects on the address of another, or 80 with a user and an address for each. The
// other account waited for all of them.
func TestAnotherAccountWaitsForOneTurn(t *testing.T) {
	for name, addresses := range map[string]int{"one address": 1, "many addresses": 80} {
		b := newBudget(1, 1)
		b.inOrder = true
		add := func(account, key string, address int) *claim {
			ex := &exchange{req: &Request{Principal: sigv4.Principal{ID: account, Origin: key}, Auth: sigv4.AuthHeader}}
			return b.claim(ex, clientNetwork(netip.MustParseAddr(floodAddress(address))), 1)
		}
		var flood []*claim
		for i := range 160 {
			flood = append(flood, add("hostile", floodAddress(i%80), i%addresses))
		}
		other := add("other", "key", 0)
		flood[0].release()
		flood[1].release()
		require.True(t, other.isReady(), name)
	}
}

// Regression: hundreds of addresses with one key made the backlog too long, and only a client with another key was refused.
func TestTheBacklogSparesOtherKeys(t *testing.T) {
	withUploader(t, func(u uploader) {
		for i := range maxBacklog {
			u.begin(1, floodAddress(i), presignedRequest("PUT", "/bkt/disk?n="+floodAddress(i), strings.Repeat("x", longBody))[0])
		}
		u.begin(2*minBacklog, modest, putOf("disk", longBody))
		time.Sleep(backlogAge)
		require.Equal(u.t, 200, u.status(modest, longBody))
	})
}

// Regression: two credentials on one address took turns in being the smaller one, so the backlog grew without a limit.
func TestTheBacklogRefusesAnAddressWithTwoCredentials(t *testing.T) {
	withUploader(t, func(u uploader) {
		u.begin(maxBacklog, heavy, presignedRequest("PUT", "/bkt/disk", strings.Repeat("x", longBody))[0])
		time.Sleep(backlogAge)
		u.begin(1, heavy, putOf("disk", longBody))
		require.Equal(u.t, 503, u.status(heavy, longBody))
	})
}
