package logging

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

// Regression: a reader of standard error that stalled blocked the masters in a log call, so that they did not
// replace a failed disk.
func TestStalledLogReaderBlocksNothing(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer w.Close()
	log, q, err := NewQueued(w, false, config.Default())
	require.NoError(t, err)
	const logged = 20_000
	for i := range logged {
		log.Info("line", "i", i, "text", strings.Repeat("x", 100))
	}
	require.Positive(t, q.lost.Load())

	var line struct {
		Msg      string
		I, Lines int
	}
	in := bufio.NewScanner(r)
	next := func() string {
		require.True(t, in.Scan(), in.Err())
		require.NoError(t, json.Unmarshal(in.Bytes(), &line), in.Text())
		return line.Msg
	}
	written := 0
	for ; next() == "line"; written++ {
		require.Equal(t, written, line.I, "the order of the lines")
	}
	require.Contains(t, line.Msg, "dropped log lines")
	require.Equal(t, logged-written, line.Lines)
	require.EqualValues(t, line.Lines, q.lost.Load())

	log.Info("the reader is back")
	log.Info("last line")
	q.Close()
	require.Equal(t, "the reader is back", next())
	require.Equal(t, "last line", next())
}

// A reader that stalls delays the end of the process only for a short time.
func TestEndDoesNotWaitForAStalledLogReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := func() io.Writer {
			r, w := io.Pipe()
			t.Cleanup(func() { r.Close() })
			return w
		}
		begin := time.Now()
		log, q, err := NewQueued(stalled(), false, config.Default())
		require.NoError(t, err)
		log.Info("line")
		q.Close()
		require.Equal(t, flushTime, time.Since(begin))
	})
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

func TestLogLinesThatCannotBeWrittenAreCounted(t *testing.T) {
	log, q, err := NewQueued(brokenWriter{}, false, config.Default())
	require.NoError(t, err)
	log.Info("line")
	log.Info("line")
	q.Close()
	require.EqualValues(t, 2, q.lost.Load())
}
