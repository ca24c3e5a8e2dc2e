package edge

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"catena/s3api/cors"
	"catena/s3api/stage"

	"github.com/stretchr/testify/require"
)

// stuckRules has the rules of the bucket "cached", and can read those of "quick". All other reads hang.
type stuckRules struct{ reads atomic.Int32 }

var allowAll = cors.Rules{{Origins: []string{"*"}, Methods: []string{"GET"}}}

func (*stuckRules) Cached(bucket string) (cors.Rules, bool) { return allowAll, bucket == "cached" }

func (s *stuckRules) Get(ctx context.Context, bucket string) (cors.Rules, error) {
	if s.reads.Add(1); bucket == "quick" {
		return allowAll, nil
	}
	defer stage.Record(ctx, stage.IndexRead, time.Now())
	<-ctx.Done()
	return nil, ctx.Err()
}

func fromPage(method, bucket string) string {
	return method + " /" + bucket + "/k HTTP/1.1\r\nHost: " + host + "\r\nOrigin: https://app.test\r\nAccess-Control-Request-Method: GET\r\n\r\n"
}

func TestCORSReadsCannotTieUpTheServer(t *testing.T) {
	for _, method := range []string{"GET", "OPTIONS"} {
		rules := &stuckRules{}
		inBubble(t, Config{Handler: only(&Response{}, nil), CORS: rules, MaxRequests: 32}, func(t *testing.T, p *pipes, _ *Server) {
			began := time.Now()
			uploader{t: t, p: p}.begin(28, "192.0.2.1", fromPage(method, "stuck")) // all slots of the network
			require.EqualValues(t, maxCORSReads/2, rules.reads.Load())

			resp, _ := p.dialFrom(t, "198.51.100.1").do(t, method, fromPage(method, "quick"))
			require.Equal(t, "*", resp.Header.Get("Access-Control-Allow-Origin"))
			require.Zero(t, time.Since(began))

			resp, _ = p.dial(t).do(t, "GET", signed("GET", host, "/stuck/k", ""))
			require.Equal(t, 200, resp.StatusCode)
			require.Less(t, time.Since(began), time.Second)
		})
	}
}

// noRules has buckets without rules.
type noRules struct{ stuckRules }

func (*noRules) Get(context.Context, string) (cors.Rules, error) { return nil, nil }

func TestOriginsForBucketsWithoutRules(t *testing.T) {
	for _, tt := range []struct {
		source       CORSSource
		origin, path string
		want         int
	}{
		{&noRules{}, "*", "/plain/k", 200},
		{&noRules{}, "https://*.test", "/", 200},
		{&noRules{}, "https://other.test", "/plain/k", 403},
		{&noRules{}, "*", "/cached/k", 403},   // its own rules allow only GET
		{&stuckRules{}, "*", "/stuck/k", 503}, // it may have rules
	} {
		inBubble(t, Config{Handler: only(&Response{}, nil), CORS: tt.source, CORSOrigins: []string{tt.origin}}, func(t *testing.T, p *pipes, _ *Server) {
			resp, _ := p.dial(t).do(t, "OPTIONS", "OPTIONS "+tt.path+" HTTP/1.1\r\nHost: "+host+"\r\nOrigin: https://app.test\r\n"+
				"Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: authorization\r\n\r\n")
			require.Equal(t, tt.want, resp.StatusCode, tt)
			require.Equal(t, tt.want == 200, strings.Contains(resp.Header.Get("Access-Control-Expose-Headers"), "ETag"), tt)
		})
	}
}

func TestUnavailableCORSRules(t *testing.T) {
	cacheable := only((&Response{}).Set("Cache-Control", "max-age=60"), nil)
	inBubble(t, Config{Handler: cacheable, CORS: &stuckRules{}}, func(t *testing.T, p *pipes, _ *Server) {
		began := time.Now()
		resp, _ := p.dial(t).do(t, "GET", signed("GET", host, "/stuck/k", "", "Origin: https://app.test"))
		require.Equal(t, corsTimeout, time.Since(began))
		require.Equal(t, 200, resp.StatusCode)
		require.Empty(t, resp.Header.Get("Access-Control-Allow-Origin"))
		require.Equal(t, []string{"no-store"}, resp.Header.Values("Cache-Control"))
		require.NotContains(t, resp.Header.Get("Server-Timing"), stage.IndexRead.String())

		resp, _ = p.dial(t).do(t, "OPTIONS", fromPage("OPTIONS", "stuck"))
		require.Equal(t, 503, resp.StatusCode)
	})
}

func TestRequestWithoutSlotGetsOnlyCachedCORSRules(t *testing.T) {
	rules := &stuckRules{}
	busy := func(context.Context, *Request) (*Response, error) {
		time.Sleep(time.Minute)
		return &Response{}, nil
	}
	inBubble(t, Config{Handler: busy, CORS: rules, MaxRequests: 1}, func(t *testing.T, p *pipes, _ *Server) {
		uploader{t: t, p: p}.begin(1, "192.0.2.1", signed("GET", host, "/bkt/k", ""))
		for bucket, want := range map[string]string{"cached": "*", "quick": ""} {
			resp, _ := p.dial(t).do(t, "GET", fromPage("GET", bucket))
			require.Equal(t, 503, resp.StatusCode)
			require.Equal(t, want, resp.Header.Get("Access-Control-Allow-Origin"))
		}
		require.Zero(t, rules.reads.Load())
	})
}

// fixedRules has the same rules for all buckets.
type fixedRules struct{ rules cors.Rules }

func (f fixedRules) Cached(string) (cors.Rules, bool)                { return f.rules, true }
func (f fixedRules) Get(context.Context, string) (cors.Rules, error) { return f.rules, nil }

// Regression: preflights with 64 headers against 1,900 patterns needed no key, and stalled all other clients.
func TestCostlyCORSRulesAreMatchedInTurns(t *testing.T) {
	turns := NewSemaphore(1, 1)
	rules := fixedRules{cors.Rules{{Origins: []string{"*"}, Methods: []string{"GET"}, Headers: slices.Repeat([]string{"*"}, cheapCORS/2)}}}
	inBubble(t, Config{CORS: rules, CORSTurn: turns.Turn}, func(t *testing.T, p *pipes, _ *Server) {
		preflight := func(headers string) int {
			text := strings.Replace(fromPage("OPTIONS", "bucket"), "Origin:", "Access-Control-Request-Headers: "+headers+"\r\nOrigin:", 1)
			resp, _ := p.dial(t).do(t, "OPTIONS", text)
			return resp.StatusCode
		}
		release, err := turns.Turn(t.Context())
		require.NoError(t, err)
		require.Equal(t, 200, preflight("a"))
		require.Equal(t, 503, preflight("a,b"))
		release()
		require.Equal(t, 200, preflight("a,b"))
	})
}
