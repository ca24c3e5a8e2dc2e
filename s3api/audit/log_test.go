package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// disk takes delay for each write. If it is full, it writes three bytes.
type disk struct {
	bytes.Buffer
	delay  time.Duration
	isFull bool
}

func (d *disk) Write(p []byte) (int, error) {
	time.Sleep(d.delay)
	if d.isFull {
		d.Buffer.Write(p[:3])
		return 3, errors.New("full")
	}
	return d.Buffer.Write(p)
}

func TestASlowWriterLosesNothingAndAHungOneDelaysASecond(t *testing.T) {
	for delay, isLossy := range map[time.Duration]bool{maxWait / 2: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			d, start := &disk{delay: delay}, time.Now()
			l := NewLog(d, slog.New(slog.DiscardHandler))
			for range 30 {
				l.Add(&Entry{Source: strings.Repeat("x", 1<<20)})
			}
			require.Less(t, time.Since(start), 2*maxWait)
			require.NoError(t, l.Flush(t.Context()))
			require.Equal(t, isLossy, l.Lost() > 0)
			require.Equal(t, isLossy, strings.Contains(d.String(), `"lost":`))
			require.EqualValues(t, 30-l.Lost(), strings.Count(d.String(), "request_id"))
		})
	}
}

func TestAGapIsMarkedOnALineOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{}
		l := NewLog(d, slog.New(slog.DiscardHandler))
		for _, d.isFull = range []bool{true, true, false} {
			l.Add(&Entry{})
			require.NoError(t, l.Flush(t.Context()))
		}
		require.Regexp(t, `\n\{"time":"[^"]+","lost":2\}\n\{"time".*\}\n$`, d.String())
	})
}

func TestHTMLIsNotEscaped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{}
		l := NewLog(d, slog.New(slog.DiscardHandler))
		l.Add(&Entry{Source: "<&>\n"})
		require.NoError(t, l.Close(t.Context()))
		require.Contains(t, d.String(), `"<&>\n"`)
	})
}

func TestAHangIsReportedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		l := NewLog(&disk{delay: time.Hour}, slog.New(slog.NewTextHandler(&logged, nil)))
		l.Add(&Entry{})
		time.Sleep(2 * hangTime)
		require.ErrorIs(t, l.Err(), errHangs)
		require.Contains(t, logged.String(), "cannot write audit log")
		require.NoError(t, l.Flush(t.Context()))
		require.NoError(t, l.Err())
		require.Zero(t, l.Lost())
	})
}

func TestAHangBlocksNeitherStartNorStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging := func() io.Writer {
			r, w := io.Pipe()
			t.Cleanup(func() { r.Close() })
			return w
		}
		require.ErrorIs(t, Probe(hanging()), errHangs)
		l := NewLog(hanging(), slog.New(slog.DiscardHandler))
		for range 3 {
			l.Add(&Entry{})
			time.Sleep(time.Second)
		}
		start := time.Now()
		require.ErrorContains(t, l.Close(t.Context()), "audit log: up to 3 entries lost")
		require.Equal(t, hangTime, time.Since(start))
	})
}

func TestControlCharactersAreEscaped(t *testing.T) {
	const key = "ä\x1b\x7f\u0085\u009b\\\u200b\u2028\u202e\u2066\ufeff\U000e0041>"
	var out bytes.Buffer
	l := NewLog(&out, slog.New(slog.DiscardHandler))
	l.Add(&Entry{Source: key})
	require.NoError(t, l.Flush(t.Context()))
	require.Contains(t, out.String(), `"ä\u001b\u007f\u0085\u009b\\\u200b\u2028\u202e\u2066\ufeff\udb40\udc41>"`)
	var e Entry
	require.NoError(t, json.Unmarshal(out.Bytes(), &e))
	require.Equal(t, key, e.Source)
}
