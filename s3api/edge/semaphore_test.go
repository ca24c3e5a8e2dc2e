package edge

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/sigv4"
)

func TestSemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jobs := NewSemaphore(2, 1)
		var begun []string
		ends := map[string]func(){}
		take := func(ctx context.Context, name, from string) {
			end, err := jobs.Acquire(ctx, &Request{RemoteIP: netip.MustParseAddr(from)})
			if err == nil {
				begun, ends[name] = append(begun, name), end
			}
		}
		leaves, leave := context.WithCancel(t.Context())
		for _, j := range []struct {
			ctx        context.Context
			name, from string
		}{
			{t.Context(), "a1", "2001:db8:1::1"},
			{leaves, "a2", "2001:db8:1::2"},
			{t.Context(), "a3", "2001:db8:1::3"},
			{t.Context(), "b1", "2001:db8:2::1"},
			{t.Context(), "c1", "2001:db8:3::1"},
		} {
			go take(j.ctx, j.name, j.from)
			synctest.Wait()
		}
		require.Equal(t, []string{"a1", "b1"}, begun, "two jobs can run, but only one from each network")
		leave()
		synctest.Wait()
		ends["a1"]()
		synctest.Wait()
		require.Equal(t, []string{"a1", "b1", "a3"}, begun, "a job that was given up blocks no other")
		ends["b1"]()
		synctest.Wait()
		require.Equal(t, "c1", begun[3])
		ends["a3"]()
		ends["c1"]()
		require.EqualValues(t, 2, jobs.budget.free)
		require.Empty(t, jobs.budget.networks)
	})
}

// Copies of two networks, a hundred each, made all others wait for their end.
func TestNetworksTakeTurns(t *testing.T) {
	b := newBudget(1, 1)
	b.inOrder = true
	claims := map[string]*claim{}
	add := func(name, ip string) {
		claims[name] = b.claim(nil, clientNetwork(netip.MustParseAddr(ip)), 1)
	}
	for i := range 4 {
		add(fmt.Sprint("a", i), "10.0.0.1")
		add(fmt.Sprint("b", i), "10.0.0.2")
	}
	add("c0", "10.0.0.3")
	add("a4", "10.0.0.1")
	add("c1", "10.0.0.3")
	var order []string
	for len(claims) > 0 {
		for name, c := range claims {
			if c.isReady() {
				order = append(order, name)
				delete(claims, name)
				c.release()
				break
			}
		}
	}
	require.Equal(t, []string{"a0", "b0", "a1", "c0", "b1", "a2", "c1", "b2", "a3", "b3", "a4"}, order)
}

// Regression: four deletions of a bucket with 100,000 uploads held all places for a minute, and no other account could delete.
func TestALongJobYieldsToOthersButNotToItsOwnClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := NewSemaphore(1, 1), time.Now()
		run := func(account string, steps int) <-chan time.Duration {
			ex := &exchange{srv: &Server{}, c: &conn{}}
			ex.req = &Request{Principal: sigv4.Principal{ID: account, Origin: account}, ex: ex}
			started := make(chan time.Duration, 1)
			go func() {
				job, err := s.Begin(t.Context(), ex.req)
				started <- time.Since(began)
				for i := 0; i < steps && err == nil; i++ {
					time.Sleep(time.Second)
					err = job.Yield(t.Context())
				}
				job.End()
			}()
			synctest.Wait()
			return started
		}
		run("hostile", 60)
		second, other := run("hostile", 0), run("other", 0)
		require.Equal(t, 2*time.Second, <-other)
		require.Equal(t, time.Minute, <-second)
	})
}

// Regression: one padded DeleteObjects held all memory for such responses, and prolonged itself with a repeated key.
func TestALongJobGivesUpMemoryThatOthersNeed(t *testing.T) {
	jobs := NewSemaphore(4, 2)
	cfg := Config{Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if _, err := req.Body.Finish(); err != nil {
			return nil, err
		}
		job, err := jobs.Begin(ctx, req)
		if err != nil {
			return nil, err
		}
		defer job.End()
		for i := 0; i < 50 && err == nil && req.Bucket == "long"; i++ {
			time.Sleep(turnLength)
			err = job.Yield(ctx)
		}
		return NoContent(204), err
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		padded := signed("POST", host, "/long?delete", strings.Repeat(" ", 3<<20))
		resp, _ := p.dial(t).do(t, "POST", padded)
		require.Equal(t, 204, resp.StatusCode, "nobody needs its memory")

		long, began := p.dial(t), time.Now()
		io.WriteString(long, padded)
		synctest.Wait()
		resp, _ = p.dialFrom(t, "192.0.2.9").do(t, "POST", presignedRequest("POST", "/other?delete", strings.Repeat(" ", 20<<10))[0])
		require.Equal(t, 204, resp.StatusCode)
		require.Equal(t, slowAfter, time.Since(began))
		resp, _ = long.read(t, "POST")
		require.Equal(t, 503, resp.StatusCode)
	})
}
