package audithook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/sink"
)

// receiver is a sink with faults.
type receiver struct {
	sink.Sink
	mu    sync.Mutex
	fault func(ctx context.Context, body string) error
	lines []string
}

func (r *receiver) Send(ctx context.Context, batch []sink.Message) []error {
	body := string(batch[0].Body)
	r.mu.Lock()
	fault := r.fault
	r.mu.Unlock()
	if err := fault(ctx, body); err != nil {
		return []error{err}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, strings.Fields(body)...)
	return []error{nil}
}

func (r *receiver) Close() error { return nil }

func (r *receiver) repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = func(context.Context, string) error { return nil }
}

func (r *receiver) received() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lines)
}

func start(batch int, fault func(context.Context, string) error) (*Hook, *receiver) {
	r := &receiver{fault: fault}
	h := New(Config{
		Sink: r, Batch: batch, Connections: 2, Timeout: 10 * time.Second, Logger: slog.New(slog.DiscardHandler),
		Header:     func(int) map[string]string { return nil },
		EncodeMark: func(m Mark) []byte { return fmt.Appendf(nil, "%s:%d\n", m.Kind, m.Lost) },
	})
	h.Start()
	return h, r
}

func add(h *Hook, words string) {
	for word := range strings.FieldsSeq(words) {
		h.Add([]byte(word + "\n"))
	}
}

func hang(ctx context.Context, _ string) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestAHangingReceiverDelaysNobodyAndLearnsOfTheGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, r := start(1, hang)
		began, line := time.Now(), append(make([]byte, 0, maxWaiting/4), "a\n"...)
		for range 7 {
			h.Add(line)
			synctest.Wait()
		}
		require.Zero(t, time.Since(began))
		time.Sleep(time.Minute)
		require.Equal(t, Report{Waiting: 4, Lost: 3, LastLoss: began.UTC(), Err: errTimeout}, h.Report())

		r.repair()
		time.Sleep(time.Minute)
		require.Equal(t, Report{Lost: 3, LastLoss: began.UTC()}, h.Report())
		h.Add(line)
		require.NoError(t, h.Close(t.Context()))
		require.ElementsMatch(t, strings.Fields("Start:0 Gap:3 a a a a a Stop:3"), r.received())
	})
}

func TestARefusalLosesOnlyItsRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, r := start(10, func(_ context.Context, body string) error {
			if strings.Contains(body, "bad") {
				return sink.Refuse(errors.New("400"))
			}
			time.Sleep(time.Second) // the records collect meanwhile
			return nil
		})
		synctest.Wait()
		add(h, "a b bad c d")
		time.Sleep(time.Minute)
		require.NoError(t, h.Close(t.Context()))
		require.ElementsMatch(t, strings.Fields("Start:0 a b c d Gap:1 Stop:1"), r.received())
	})
}

func TestRecordsThatAlwaysFailBlockNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, r := start(1, func(_ context.Context, body string) error {
			if body == "bad\n" {
				return errors.New("500")
			}
			return nil
		})
		add(h, "bad bad bad a b")
		time.Sleep(time.Minute)
		require.ErrorContains(t, h.Close(t.Context()), "up to 3 records")
		require.ElementsMatch(t, strings.Fields("Start:0 a b"), r.received(), "a Stop would claim that nothing is missing")
	})
}

func TestRefusedMarksAreNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := start(1, func(_ context.Context, body string) error {
			if body != "a\n" {
				return sink.Refuse(errors.New("400"))
			}
			return nil
		})
		add(h, "bad a")
		time.Sleep(time.Minute)
		require.NoError(t, h.Report().Err)
		require.ErrorContains(t, h.Close(t.Context()), "told of 0")
	})
}

func TestAStopWaitsBrieflyAndCountsWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := start(1, hang)
		add(h, "a b c")
		began := time.Now()
		require.ErrorContains(t, h.Close(t.Context()), "up to 3 records")
		require.Equal(t, stopTime, time.Since(began))
	})
}
