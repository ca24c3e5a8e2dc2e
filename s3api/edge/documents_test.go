package edge

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/s3api/route"
	"catena/s3api/sigv4"
)

const testMemory = 1 << 20 // Config.DocumentMemory

// listings responds to a listing with the number of KiB given as its prefix. With the prefix
// "stuck" it takes 30 s.
func listings(_ context.Context, req *Request) (*Response, error) {
	switch req.Op {
	case route.ListObjectsV2:
		if req.Query.Get("prefix") == "stuck" {
			time.Sleep(30 * time.Second)
			return XML(200, nil), nil
		}
		var kib int
		_, err := fmt.Sscan(req.Query.Get("prefix"), &kib)
		return XML(200, make([]byte, kib<<10)), err
	case route.DeleteObjects, route.CompleteMultipartUpload:
		if _, err := req.Body.Finish(); err != nil {
			return nil, err
		}
		time.Sleep(time.Millisecond)
		return XML(200, make([]byte, 100<<10)), nil
	}
	return NoContent(404), nil
}

func ask(t *testing.T, p *pipes, ip, prefix string) *wireClient {
	c := p.dialFrom(t, ip)
	_, err := io.WriteString(c, signed("GET", host, "/bkt?list-type=2&prefix="+prefix, ""))
	require.NoError(t, err)
	return c
}

func requireListing(t *testing.T, c *wireClient, kib int) {
	t.Helper()
	resp, body := c.read(t, "GET")
	require.Equal(t, 200, resp.StatusCode)
	require.Len(t, body, kib<<10)
}

// freeOf returns how much of a budget is free. Without the lock, a later request would race with the test.
func freeOf(b *budget) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.free
}

// requireFree checks that all claims have been released.
func requireFree(t *testing.T, srv *Server) {
	t.Helper()
	synctest.Wait()
	for b, total := range map[*budget]int64{srv.bodies: testMemory, srv.completions: testMemory, srv.documents: testMemory, srv.deletions: testMemory / 2, srv.building: newBuildBudget().free} {
		require.Equal(t, total, freeOf(b))
		require.Empty(t, b.networks)
		require.Empty(t, b.granted)
		require.Empty(t, b.turns)
	}
}

// TestUnreadListingsAreBounded requests 40 listings of 200 KiB and reads none of them. They must
// not use more than half of the memory, or block other requests.
func TestUnreadListingsAreBounded(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory, MaxRequests: 6}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		var unread []*wireClient
		for range 40 {
			unread = append(unread, ask(t, p, "192.0.2.1", "200"))
		}
		synctest.Wait()
		require.EqualValues(t, testMemory-2*200<<10, freeOf(srv.documents))
		serves(t, p.dialFrom(t, "192.0.2.1"))
		requireListing(t, ask(t, p, "192.0.2.1", "10"), 10)
		requireListing(t, ask(t, p, "192.0.2.2", "200"), 200)
		last := ask(t, p, "192.0.2.1", "200")
		requireListing(t, last, 200)
		for _, c := range unread {
			c.Close()
		}
		requireFree(t, srv)
	})
}

// TestASlowLinkKeepsItsListing has a slow client with a small listing, and others that do not
// read large ones.
func TestASlowLinkKeepsItsListing(t *testing.T) {
	longtest.SkipRace(t)
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		slow := ask(t, p, "192.0.2.1", "70")
		signer := sigv4.Signer{AccessKey: testKey, SecretKey: testSecret, Time: time.Now()}
		leaked := signer.Presign(sigv4.Unsigned{Method: "GET", Target: "/bkt?list-type=2&prefix=300", Host: host}, time.Hour)
		for range 10 {
			fmt.Fprintf(p.dialFrom(t, "192.0.2.1"), "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", leaked, host)
			time.Sleep(crowdedAfter)
		}
		requireListing(t, slow, 70)
	})
}

// TestLargerNetworksDoNotEndSlowListings: three addresses that read large listings just fast enough used most of
// the memory. Every small listing over a slow link was ended for them.
func TestLargerNetworksDoNotEndSlowListings(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		slow := ask(t, p, "192.0.2.9", "100")
		time.Sleep(crowdedAfter)
		for _, ip := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"} {
			ask(t, p, ip, "300")
		}
		synctest.Wait()
		ask(t, p, "192.0.2.1", "200") // there is no room for it
		synctest.Wait()
		requireListing(t, slow, 100)
	})
}

// TestListingsDoNotWaitForAStuckChain has many more stuck listings than can be built at the same
// time. The newest listing must not wait for them.
func TestListingsDoNotWaitForAStuckChain(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		for range 100 {
			ask(t, p, "192.0.2.1", "stuck")
		}
		synctest.Wait()
		began := time.Now()
		requireListing(t, ask(t, p, "192.0.2.1", "10"), 10)
		require.LessOrEqual(t, time.Since(began), buildTime)
	})
}

// TestNetworksTakeTurnsForListings: two networks that requested one listing after another delayed those of
// others by 2 s, because the newest was built first.
func TestNetworksTakeTurnsForListings(t *testing.T) {
	const work = 100 * time.Millisecond
	cfg := Config{DocumentMemory: testMemory, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		time.Sleep(work)
		return XML(200, nil), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		for i := range 32 {
			go repeat(p.dialFrom(t, fmt.Sprint("192.0.2.", i%2)), "/bkt?list-type=2")
			time.Sleep(time.Duration(i) * time.Millisecond)
		}
		for range 10 {
			began := time.Now()
			requireListing(t, ask(t, p, "192.0.2.9", "0"), 0)
			require.LessOrEqual(t, time.Since(began), 2*work, "it waits for one listing at most")
		}
	})
}

// Regression: 1,300 listings of one key ran at once. Each stepped over thousands of deleted rows, and all other requests
// waited for them.
func TestOnlyAFewShortListingsRunAtOnce(t *testing.T) {
	var running atomic.Int32
	cfg := Config{Handler: func(context.Context, *Request) (*Response, error) {
		running.Add(1)
		time.Sleep(100 * time.Millisecond)
		return XML(200, nil), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		var clients []*wireClient
		for range 100 {
			c := p.dial(t)
			io.WriteString(c, signed("GET", host, "/bkt?list-type=2&max-keys=1", ""))
			clients = append(clients, c)
		}
		synctest.Wait()
		require.EqualValues(t, 12, running.Load())
		for _, c := range clients {
			resp, _ := c.read(t, "GET")
			require.Equal(t, 200, resp.StatusCode)
		}
	})
}

// TestLargeBodiesWaitForMemory sends bodies of 200 KiB slowly. Small bodies and those of other
// networks must not wait for them.
func TestLargeBodiesWaitForMemory(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		post := func(ip string, size, held int) *wireClient {
			raw := signed("POST", host, "/bkt/k?uploadId=u", strings.Repeat("x", size))
			c := p.dialFrom(t, ip)
			_, err := io.WriteString(c, raw[:len(raw)-held])
			require.NoError(t, err)
			return c
		}
		var slow []*wireClient
		for range 3 {
			slow = append(slow, post("192.0.2.1", 200<<10, 200<<10))
		}
		synctest.Wait()
		require.EqualValues(t, testMemory-2*200<<10, freeOf(srv.completions))
		requireListing(t, post("192.0.2.1", 100, 0), 100)
		requireListing(t, post("192.0.2.2", 200<<10, 0), 100)
		for _, c := range slow {
			c.Close()
		}
		requireFree(t, srv)
	})
}

// The response to DeleteObjects can be 6 times as large as the request. It used to exceed the memory of
// all clients, whose listings then waited until it was read. While the body arrives, it needs only its size.
func TestDeleteObjectsClaimsMemoryForItsResponse(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		raw := signed("POST", host, "/bkt?delete=", strings.Repeat("x", 70<<10))
		c := p.dialFrom(t, "192.0.2.1")
		_, err := io.WriteString(c, raw[:len(raw)-1])
		require.NoError(t, err)
		synctest.Wait()
		require.EqualValues(t, testMemory-70<<10, freeOf(srv.bodies))
		require.EqualValues(t, testMemory/2, freeOf(srv.deletions))
		_, err = io.WriteString(c, raw[len(raw)-1:])
		require.NoError(t, err)
		synctest.Wait()
		require.EqualValues(t, testMemory/2-6*70<<10, freeOf(srv.deletions))
		requireListing(t, c, 100)
		c.Close()
		requireFree(t, srv)
	})
}

// Requests with 4 MiB of keys from 24 addresses delayed all larger listings until they got SlowDown.
func TestListingsDoNotWaitForDeletions(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		for i := range 8 {
			io.WriteString(p.dialFrom(t, fmt.Sprint("192.0.2.", 10+i)), signed("POST", host, "/bkt?delete=", strings.Repeat("x", 200<<10)))
		}
		synctest.Wait()
		began := time.Now()
		requireListing(t, ask(t, p, "192.0.2.9", "100"), 100)
		require.Zero(t, time.Since(began))
	})
}

// Regression: with 128 concurrent listings, a client that was busy decoding some of them lost others.
func TestAClientDoesNotEndItsOwnListingsAtOnce(t *testing.T) {
	inBubble(t, Config{Handler: listings, DocumentMemory: testMemory}, func(t *testing.T, p *pipes, _ *Server) {
		var all []*wireClient
		for range 3 {
			all = append(all, ask(t, p, "192.0.2.1", "200"))
			synctest.Wait()
		}
		time.Sleep(slowAfter / 2)
		for _, c := range all {
			requireListing(t, c, 200)
		}
	})
}

// Regression: deletions that waited for memory for their responses held that of all bodies, and large uploads could not
// be completed.
func TestCompletionsDoNotWaitForDeletions(t *testing.T) {
	inBubble(t, Config{Handler: listings, DocumentMemory: testMemory}, func(t *testing.T, p *pipes, _ *Server) {
		for i := range 12 {
			go io.WriteString(p.dialFrom(t, fmt.Sprint("192.0.2.", 10+i)), signed("POST", host, "/bkt?delete=", strings.Repeat("x", 128<<10)))
		}
		synctest.Wait()
		began := time.Now()
		resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "POST", signed("POST", host, "/bkt/k?uploadId=u", strings.Repeat("x", 200<<10)))
		require.Equal(t, 200, resp.StatusCode)
		require.Less(t, time.Since(began), searchInterval)
	})
}

// Regression: the response to a small DeleteObjects can be large, because its keys are escaped. It was charged to the
// listings without any limit, so one address that read nothing made all large listings fail.
func TestSmallDeletionsDoNotTakeTheMemoryOfListings(t *testing.T) {
	inBubble(t, Config{Handler: listings, DocumentMemory: testMemory}, func(t *testing.T, p *pipes, srv *Server) {
		send := func(size int) {
			io.WriteString(p.dialFrom(t, "192.0.2.1"), signed("POST", host, "/bkt?delete=", strings.Repeat("x", size)))
			time.Sleep(2 * time.Millisecond)
		}
		send(1 << 10)
		for range 20 {
			send(60 << 10)
		}
		require.EqualValues(t, testMemory, freeOf(srv.documents))
		require.GreaterOrEqual(t, freeOf(srv.deletions), int64(0))
	})
}

// TestLargeBodiesCannotHoldTheMemoryForLong: two clients that sent 4 MiB at 160 KiB/s each were never slow,
// and held the memory of all listings and large requests.
func TestLargeBodiesCannotHoldTheMemoryForLong(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		raw := signed("POST", host, "/bkt?delete=", strings.Repeat("x", 4<<20))
		defer sendFrom(t, p, "192.0.2.1", raw, 1, 160<<10)()
		defer sendFrom(t, p, "192.0.2.2", raw, 1, 160<<10)()
		large := signed("POST", host, "/bkt/k?uploadId=u", strings.Repeat("x", 100<<10))
		for range 10 {
			time.Sleep(time.Second)
			began := time.Now()
			requireListing(t, ask(t, p, "192.0.2.9", "100"), 100)
			require.Zero(t, time.Since(began), "a listing does not wait for bodies")
			resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "POST", large)
			require.Equal(t, 200, resp.StatusCode)
		}
	})
}

// TestNewerClaimsDoNotStarveOldOnes: while listings arrived steadily, one that had to wait got SlowDown,
// because all newer ones were built first.
func TestNewerClaimsDoNotStarveOldOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, claims := newBudget(1, 1), map[string]*claim{}
		add := func(name string) { claims[name] = b.claim(nil, netip.Prefix{}, 1) }
		add("first")
		add("old1")
		add("old2")
		time.Sleep(maxPassed + 1)
		current, order := "first", []string(nil)
		for i := range 6 {
			add(fmt.Sprint("new", i))
			claims[current].release()
			delete(claims, current)
			for name, c := range claims {
				if c.isReady() {
					current = name
				}
			}
			order = append(order, current)
		}
		require.Equal(t, []string{"new0", "old1", "new2", "old2", "new4", "new5"}, order)
	})
}

func TestALargeClaimBlocksNoSmallerOneOfItsNetwork(t *testing.T) {
	b := newBudget(10, 5)
	add := func(size int64) *claim { return b.claim(nil, netip.Prefix{}, size) }
	first := add(2)
	add(3)
	small, large := add(1), add(4)
	first.release()
	require.True(t, small.isReady())
	require.False(t, large.isReady())
}

// While slots were scarce, a DeleteObjects that waited for memory for its response waited for its body again. It got 400
// after a minute, and kept others from the memory.
func TestDeletionDoesNotWaitForABodyThatItHasRead(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory, MaxRequests: 8}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		remove := func(ip string) *wireClient {
			c := p.dialFrom(t, ip)
			_, err := io.WriteString(c, signed("POST", host, "/bkt?delete=", strings.Repeat("x", 70<<10)))
			require.NoError(t, err)
			synctest.Wait()
			return c
		}
		first, second := remove("192.0.2.1"), remove("192.0.2.2") // the first has the memory until its response is read
		for i := range 7 {
			c := p.dialFrom(t, fmt.Sprint("192.0.2.", 10+i))
			go func() { // sends just fast enough to keep its slot
				_, err := io.WriteString(c, signed("PUT", host, "/bkt/k", strings.Repeat("x", 1<<20))[:900<<10])
				for err == nil {
					time.Sleep(100 * time.Millisecond)
					_, err = io.WriteString(c, "x")
				}
			}()
		}
		time.Sleep(50 * time.Millisecond)
		synctest.Wait()
		requireListing(t, first, 100)
		requireListing(t, second, 100)
	})
}

// reserving is like listings, but reserves memory first. It counts the listings that it encodes, which takes it a second.
func reserving(encoded *atomic.Int32) Handler {
	return func(ctx context.Context, req *Request) (*Response, error) {
		resp, err := listings(ctx, req)
		if len(resp.Body) <= smallDocument {
			return resp, err
		}
		if err := req.ReserveListing(int64(len(resp.Body))); err != nil {
			return nil, err
		}
		encoded.Add(1)
		req.beginQueue()
		defer req.endQueue()
		time.Sleep(time.Second)
		return resp, ctx.Err()
	}
}

// Regression: unread listings were encoded only to learn that they did not fit, and kept their places in the build
// budget meanwhile. Short listings of the same network waited for seconds.
func TestListingsAreEncodedOnlyIfTheyFit(t *testing.T) {
	var encoded atomic.Int32
	inBubble(t, Config{Handler: reserving(&encoded), DocumentMemory: testMemory}, func(t *testing.T, p *pipes, srv *Server) {
		var long []*wireClient
		for range 14 {
			long = append(long, ask(t, p, "192.0.2.1", "70"))
			synctest.Wait()
		}
		require.EqualValues(t, 7, encoded.Load())
		require.Equal(t, newBuildBudget().free, freeOf(srv.building))
		requireListing(t, ask(t, p, "192.0.2.1", "10"), 10)
		for _, c := range long { // none is ended for the others while it waits to be encoded
			requireListing(t, c, 70)
			c.Close()
		}
		require.EqualValues(t, len(long), encoded.Load())
		requireFree(t, srv)
	})
}

// Regression: while one URL was requested faster than it could be listed, a listing of the same network was passed by all
// newer requests, and then waited for all older ones.
func TestAFloodOfOneListingDoesNotBuryOthers(t *testing.T) {
	var floodBuilt atomic.Int32
	var next chan struct{}
	cfg := Config{Handler: func(_ context.Context, req *Request) (*Response, error) {
		if req.Query.Get("prefix") == "flood" {
			floodBuilt.Add(1)
			<-next
		}
		return XML(200, nil), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		next = make(chan struct{})
		defer close(next)
		var other *wireClient
		for i := range 40 {
			if i == 20 {
				other = ask(t, p, "192.0.2.1", "other")
			}
			ask(t, p, "192.0.2.1", "flood")
			synctest.Wait()
		}
		next <- struct{}{}
		next <- struct{}{}
		requireListing(t, other, 0)
		synctest.Wait()
		require.EqualValues(t, 6+2, floodBuilt.Load())
	})
}

// Regression: a listing waited for a turn of each address that a flood of one URL used, and timed out.
func TestAFloodOfOneListingFromManyNetworksDoesNotBuryOthers(t *testing.T) {
	b := newBudget(1, 1)
	list := func(network int, prefix string) *claim {
		from := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(network)}), 32)
		return b.add(&claim{size: 1, listed: keyRange{"bucket", prefix}}, from)
	}
	var flood []*claim
	for network := range 200 {
		flood = append(flood, list(network, "leaked/"))
	}
	first, second := list(200, "other/"), list(201, "other/")
	for i, c := range []*claim{flood[0], flood[1], first, flood[2], second, flood[3], flood[4]} {
		require.True(t, c.isReady(), "turn %d", i)
		c.release()
	}
}

// Regression: unread lifecycle configurations overdrew the budget by 2 GiB, because the operation did not count as a listing.
func TestUnreadResponsesOfAnyReadAreBounded(t *testing.T) {
	for _, query := range []string{"lifecycle", "tagging"} {
		cfg := Config{Handler: only(&Response{Body: make([]byte, 256<<10)}, nil), DocumentMemory: 2 << 20}
		inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
			for range 32 {
				c := p.dial(t)
				defer c.Close()
				io.WriteString(c, signed("GET", host, "/bucket?"+query, ""))
				synctest.Wait()
			}
			require.EqualValues(t, 1<<20, freeOf(srv.documents), "one network has half")
		})
	}
}
