package listener

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestWrongSignaturesArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newTestAPI(t, &fakeCluster{}, io.Discard)
		status := func(from, secret string) int {
			key := operatorKey()
			key.SecretKey = secret
			r := signed(key, "GET", adminapi.OpStatus.Path, sum(""), "")
			r.RemoteAddr = from + ":1"
			code, _, _ := ask(api, r)
			return code
		}
		var refused atomic.Int64
		for range 25 {
			go func() {
				if status("192.0.2.1", "a guess") == http.StatusUnauthorized {
					refused.Add(1)
				}
			}()
		}
		synctest.Wait()
		require.EqualValues(t, 5, refused.Load())
		began := time.Now()
		require.Equal(t, http.StatusOK, status("192.0.2.2", operatorKey().SecretKey))
		require.Zero(t, time.Since(began))
		require.Equal(t, http.StatusOK, status("192.0.2.1", operatorKey().SecretKey))
		require.Greater(t, time.Since(began), 5*time.Second)
		require.EqualValues(t, 25, refused.Load())
	})
}

func TestAClosedConnectionEndsItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw, _ := net.Pipe()
		c := (&listener{max: 1}).admit(raw)
		ctx := withConn(t.Context(), c)
		require.NoError(t, c.Close())
		synctest.Wait()
		require.Error(t, ctx.Err())
	})
}
