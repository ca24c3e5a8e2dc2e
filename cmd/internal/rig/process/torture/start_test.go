package torture

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// signalingLog closes written at its first write.
type signalingLog struct {
	text    bytes.Buffer
	written chan struct{}
}

func (l *signalingLog) Write(b []byte) (int, error) {
	if l.text.Len() == 0 {
		close(l.written)
	}
	return l.text.Write(b)
}

// Regression: a campaign failed once with a restart of 16 s, and had discarded everything that could explain it.
func TestAStartThatHangsIsReportedWithItsLog(t *testing.T) {
	log := &signalingLog{written: make(chan struct{})}
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	var polls atomic.Int64
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-log.written
		if polls.Add(1) > 2 {
			giveUp()
		}
		http.Error(w, "not ready: no map yet", http.StatusServiceUnavailable)
	}))
	defer admin.Close()
	r, err := newRunWithoutLoad(Config{Work: t.TempDir(), ServerLog: log}, nil)
	require.NoError(t, err)
	r.options.Admin, r.options.Wrap = admin.Listener.Addr().String(), []string{"sh", "-c", "echo disk hangs; exec sleep 60"}

	err = r.start(ctx)
	require.Error(t, err)
	require.Regexp(t, `^harness: server not ready .*\nresponses of /readyz:\n.*s: not ready: no map yet\n(.*\n)?log of this start:\ndisk hangs\n$`, err.Error())
	require.Equal(t, "disk hangs\n", log.text.String())
}
