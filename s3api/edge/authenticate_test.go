package edge

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUnknownKeyIsRetryableUnlessKeysWereReloaded(t *testing.T) {
	for reloaded, want := range map[bool]string{true: "InvalidAccessKeyId", false: "ServiceUnavailable"} {
		inBubble(t, Config{ReloadKeys: func(context.Context) bool { return reloaded }}, func(t *testing.T, p *pipes, _ *Server) {
			_, body := p.dial(t).do(t, "GET", strings.Replace(signed("GET", host, "/bkt/k", ""), testKey, "NEW", 1))
			require.Contains(t, body, want)
		})
	}
}

func TestSlowRequestsOfSessionsCountForTheirOrigin(t *testing.T) {
	inBubble(t, Config{MaxRequests: 3}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		var uploads []*wireClient
		for i, key := range []string{testKey, "MALLORY-1", "MALLORY-2"} {
			raw := strings.Replace(putOf("k", 100), testKey, key, 1)
			uploads = append(uploads, p.dialFrom(t, fmt.Sprint("192.0.2.", i+1)))
			io.WriteString(uploads[i], raw[:len(raw)-50])
			time.Sleep(slowAfter)
		}
		serves(t, p.dialFrom(t, "192.0.2.9"))
		require.False(t, lostItsSlot(t, uploads[0]))
		require.True(t, lostItsSlot(t, uploads[1]))
	})
}
