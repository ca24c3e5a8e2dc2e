package audit

import (
	"bytes"
	"errors"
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
