package listener

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// Regression: while a disk hung, four requests to drop copies took all places of the API, also after their clients
// had gone. Each request for the status then failed after 30 seconds, and the error blamed the masters.
func TestStatusDoesNotWaitForDropsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		a := serveHandlers(t, io.Discard, accept(adminapi.OpStatus), Bind(adminapi.OpDrop, func(context.Context, adminapi.DropRequest) (adminapi.DropResponse, error) {
			<-release
			return adminapi.DropResponse{}, nil
		}))
		drop := func(i int) (int, string) {
			body := strings.Repeat(" ", i) + `{"chain":7}` // a repeated change is refused
			code, p, _ := ask(a, signed(operatorKey(), "POST", adminapi.OpDrop.Path, sum(body), body))
			return code, p.Message
		}
		begin, messages := time.Now(), make(chan string, 5)
		for i := range cap(messages) {
			go func() {
				code, message := drop(i)
				require.Equal(t, 503, code)
				messages <- message
			}()
		}
		synctest.Wait()
		code, _, text := ask(a, signed(operatorKey(), "GET", adminapi.OpStatus.Path, sum(""), ""))
		require.Equal(t, 200, code, text)
		require.Zero(t, time.Since(begin))

		late := 0
		for range cap(messages) {
			m := <-messages
			if strings.Contains(m, "no response within") {
				late++
			} else {
				require.Contains(t, m, "earlier requests for /v1/quarantine/drop have not ended")
			}
		}
		require.Equal(t, 1, late, "one drop at a time waits for disks")
		require.Less(t, time.Since(begin), 30*time.Second, "the client's default timeout")
		close(release)
		synctest.Wait()
		code, message := drop(cap(messages))
		require.Equal(t, 200, code, message)
	})
}
