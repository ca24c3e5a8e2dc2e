package edge

import (
	"context"
	"errors"
	"testing"
	"time"

	"catena/s3api/sigv4"

	"github.com/stretchr/testify/require"
)

func unsigned(method, host, target string) string {
	return method + " " + target + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n"
}

// allHealthy passes all checks.
func allHealthy() *Health {
	pass := func(context.Context) error { return nil }
	return &Health{Ready: pass, Read: pass, Write: pass}
}

func TestHealthPathsReportTheirCheck(t *testing.T) {
	var failing string
	calls := map[string]int{}
	check := func(name string) func(context.Context) error {
		return func(context.Context) error {
			if calls[name]++; name == failing {
				return errors.New("disk 7 of host secret is down")
			}
			return nil
		}
	}
	paths := map[string]string{
		"/_health/live": "live", "/_health/ready": "ready", "/_health/read": "read", "/_health/write?any": "write",
		"/minio/health/live": "live", "/minio/health/ready": "ready", "/minio/health/cluster/read": "read",
		"/minio/health/cluster": "write", "/minio/health/cluster?maintenance=false": "write",
	}
	seen := &observer{done: make(chan Event, 100)}
	cfg := Config{Health: &Health{Ready: check("ready"), Read: check("read"), Write: check("write")}, Observer: seen}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		c := p.dial(t)
		for _, failing = range []string{"", "ready", "read", "write", ""} {
			clear(calls)
			for path, name := range paths {
				for _, method := range []string{"GET", "HEAD"} {
					resp, body := c.do(t, method, unsigned(method, "h", path))
					require.Equal(t, map[bool]int{false: 200, true: 503}[name == failing], resp.StatusCode, "%s while %q fails", path, failing)
					require.Empty(t, body)
				}
			}
			require.Equal(t, map[string]int{"ready": 1, "read": 1, "write": 1}, calls, "probes share a result")
			time.Sleep(healthInterval)
		}
		require.Empty(t, seen.done, "probes are not S3 requests")

		resp, _ := c.do(t, "GET", unsigned("GET", "h", "/minio/health/cluster?maintenance=true"))
		require.Equal(t, 501, resp.StatusCode)
		resp, _ = c.do(t, "GET", "GET /_health/ready HTTP/1.0\r\n\r\n")
		require.Equal(t, 200, resp.StatusCode, "HAProxy sends no Host")
	})
}

func TestLiveWhileACheckHangsInTheOnlySlot(t *testing.T) {
	health := allHealthy()
	health.Ready = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	inBubble(t, Config{Health: health, MaxRequests: 1}, func(t *testing.T, p *pipes, _ *Server) {
		waiting := p.dial(t)
		_, err := waiting.Write([]byte(unsigned("GET", "h", "/_health/ready")))
		require.NoError(t, err)
		time.Sleep(healthTimeout / 3)
		resp, _ := p.dial(t).do(t, "GET", unsigned("GET", "h", "/_health/live"))
		require.Equal(t, 200, resp.StatusCode)
		resp, _ = waiting.read(t, "GET")
		require.Equal(t, 503, resp.StatusCode)
	})
}

func TestHealthPathsLeaveBucketsAlone(t *testing.T) {
	addr, _ := start(t, Config{
		Health:    allHealthy(),
		Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
		Handler: func(_ context.Context, req *Request) (*Response, error) {
			return &Response{Body: []byte(req.Bucket + " " + req.Key)}, nil
		},
	})
	const path = "/minio/health/live"
	s := sigv4.Signer{AccessKey: testKey, SecretKey: testSecret, Time: time.Now()}
	presigned := s.Presign(sigv4.Unsigned{Method: "GET", Target: path, Host: "h"}, time.Hour)
	for raw, want := range map[string]string{
		signed("GET", "h", path, ""):                       "minio health/live",
		unsigned("GET", "h", presigned):                    "minio health/live",
		unsigned("GET", "h", path+"?versionId=null"):       "minio health/live",
		unsigned("DELETE", "h", path):                      "minio health/live",
		unsigned("GET", "h", path+"2"):                     "minio health/live2",
		unsigned("GET", "minio.localhost", "/health/live"): "minio health/live",
		unsigned("GET", "bkt.localhost", path):             "bkt minio/health/live",
		unsigned("GET", "bkt.localhost", "/_health/live"):  "bkt _health/live",
	} {
		_, body := dial(t, addr).do(t, "GET", raw)
		require.Equal(t, want, body, raw)
	}
}
