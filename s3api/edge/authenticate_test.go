package edge

import (
	"context"
	"strings"
	"testing"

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
