package edge

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func callOf(body string) string {
	return fmt.Sprintf("POST / HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\n%s", host, len(body), body)
}

func TestQueryReadsWaitForMemoryAndWritesDoNot(t *testing.T) {
	var building atomic.Int64
	page := make([]byte, 256<<10)
	cfg := Config{
		MaxRequests: 32, DocumentMemory: 1 << 20,
		Authorize:   func(context.Context, *Request) (Permit, error) { return nil, nil },
		IsQueryRead: func(action string) bool { return action == "ListRoles" },
		Handler: func(_ context.Context, req *Request) (*Response, error) {
			if req.Params.Get("Action") != "ListRoles" {
				return &Response{}, nil
			}
			building.Add(1)
			time.Sleep(time.Millisecond)
			return &Response{Body: page}, nil
		},
	}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		for range 64 {
			c := p.dial(t)
			defer c.Close()
			io.WriteString(c, callOf("Action=ListRoles"))
			synctest.Wait()
		}
		require.Equal(t, srv.building.share/queryReadMemory, building.Load())
		for range 2 { // while pages are built, and while nobody reads them
			began := time.Now()
			resp, _ := p.dial(t).do(t, "POST", callOf("Action=DeleteAccessKey"))
			require.Equal(t, 200, resp.StatusCode)
			require.Zero(t, time.Since(began))
			time.Sleep(20 * time.Millisecond)
		}
	})
}

func TestQueryWithTooManyParametersIsNotParsed(t *testing.T) {
	inBubble(t, Config{}, func(t *testing.T, p *pipes, _ *Server) {
		_, body := p.dial(t).do(t, "POST", callOf(strings.Repeat("a&", maxQueryParams)+"a"))
		require.Contains(t, body, "too many parameters")
	})
}
