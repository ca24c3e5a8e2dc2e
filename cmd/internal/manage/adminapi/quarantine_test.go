package adminapi

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// Quarantine returns two copies in chain 7, and one in chain 8, which lacks a member.
func (f *fakeCluster) Quarantine(_ context.Context, s Selection, max int) (Quarantine, error) {
	out := Quarantine{BelowFactor: []chain.ChainID{}, Listed: []QuarantinedCopy{}}
	for _, c := range []chain.ChainID{7, 7, 8} {
		if f.dropped || s.Chain != 0 && s.Chain != c {
			continue
		}
		out.Copies, out.Bytes = out.Copies+1, out.Bytes+100
		if c == 8 {
			out.BelowFactor = append(out.BelowFactor, c)
		}
		if len(out.Listed) < max {
			out.Listed = append(out.Listed, QuarantinedCopy{Chain: c})
		}
	}
	return out, f.err
}

func (f *fakeCluster) DropQuarantined(context.Context, Selection, bool) error {
	f.dropped = true
	return f.err
}

func TestQuarantineIsListedAndDropped(t *testing.T) {
	chunk := `"chunk":"0102030405060708090a0b0c0d0e0f10:3"`
	for _, tt := range []struct {
		path, body string
		status     int
		want       string
		dropped    bool
	}{
		{OpQuarantine.Path, `{}`, 200, `"copies":3,"bytes":300,"chains_not_full":[8]`, false},
		{OpQuarantine.Path, `{"chain":7,"max":1}`, 200, `"copies":2`, false},
		{OpQuarantine.Path, `{"max":10001}`, 400, "max must be between 0 and 10000", false},
		{OpQuarantine.Path, `{"store":"d1"}`, 400, "store must be 32 hex digits", false},
		{OpQuarantine.Path, `{"chunk":"12"}`, 400, "chunk must be BLOB:ORDINAL", false},
		{OpQuarantine.Path, `{` + chunk + `}`, 200, `"copies":3`, false},
		{OpDrop.Path, `{}`, 400, "want either all", false},
		{OpDrop.Path, `{"all":true,"chain":7}`, 400, "want either all", false},
		{OpDrop.Path, `{"all":true,"dry_run":true}`, 200, `{"copies":3,"bytes":300,"left":0,"chains_not_full":[8]}`, false},
		{OpDrop.Path, `{"all":true}`, 409, "chain 8 lacks a member", false},
		{OpDrop.Path, `{"chain":9}`, 200, `"copies":0`, false},
		{OpDrop.Path, `{"chain":7}`, 200, `"copies":2,"bytes":200,"left":0`, true},
		{OpDrop.Path, `{"all":true,"accept_data_loss":true}`, 200, `"copies":3`, true},
	} {
		var log bytes.Buffer
		c := &fakeCluster{}
		code, _, text := ask(newTestAPI(t, c, &log), signed(operatorKey(), "POST", tt.path, sum(tt.body), tt.body))
		require.Equal(t, tt.status, code, "%s %s: %s", tt.path, tt.body, text)
		require.Contains(t, text, tt.want, tt.body)
		require.Equal(t, tt.dropped, c.dropped, tt.body)
		require.Equal(t, tt.dropped, strings.Contains(log.String(), "access_key=OPERATOR"), "who dropped them is logged")
	}
	code, _, _ := ask(newTestAPI(t, &fakeCluster{err: ErrUnavailable}, io.Discard), signed(operatorKey(), "POST", OpDrop.Path, sum(`{"all":true}`), `{"all":true}`))
	require.Equal(t, 503, code)
}

// hangingCluster has a disk that hangs until release is closed.
type hangingCluster struct {
	fakeCluster
	release chan struct{}
}

func (h *hangingCluster) DropQuarantined(ctx context.Context, s Selection, acceptLoss bool) error {
	<-h.release
	return h.fakeCluster.DropQuarantined(ctx, s, acceptLoss)
}

// Regression: while a disk hung, four requests to drop copies took all places of the API, also after their clients
// had gone. Each request for the status then failed after 30 seconds, and the error blamed the masters.
func TestStatusDoesNotWaitForDropsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &hangingCluster{release: make(chan struct{})}
		a := newTestAPI(t, c, io.Discard)
		drop := func(i int) (int, string) {
			body := strings.Repeat(" ", i) + `{"chain":7}` // a repeated change is refused
			code, p, _ := ask(a, signed(operatorKey(), "POST", OpDrop.Path, sum(body), body))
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
		code, _, text := ask(a, signed(operatorKey(), "GET", OpStatus.Path, sum(""), ""))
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
		close(c.release)
		synctest.Wait()
		code, message := drop(cap(messages))
		require.Equal(t, 200, code, message)
	})
}
