package torture

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"catena/cmd/internal/rig/load"
)

// clientInterval is the average time between the starts of two operations of a client. With it,
// eight clients leave most of two cores idle.
const clientInterval = 80 * time.Millisecond

// clientTimeout bounds an operation of a client, including its retries.
const clientTimeout = 30 * time.Second

// phase has the measurements of a part of a siege.
type phase struct {
	// name is the attacks of the phase, or "quiet".
	name string
	// saturated marks a phase whose attacks may keep all processors busy.
	saturated bool
	// latency is in microseconds, by operation, and includes failed operations.
	latency map[string]*hdrhistogram.Histogram
	// failed counts the operations that failed with all their retries.
	failed int
	// failure is one of their errors, see noteFailure.
	failure error
	// memory is the server's peak in bytes.
	memory int64
	// duration is the length of the phase. clients and attackers are the processor time that
	// they used in it.
	duration, clients, attackers time.Duration
	// incomplete is not nil if an attack has not tested the server.
	incomplete error
	// leadersLost counts the elections in the turn of an attack, including its quiet part and the recovery.
	leadersLost int
	// recoveryErr is not nil if, after the attack, the server had ended, did not recover,
	// or had lost an object.
	recoveryErr error
}

func newPhase(name string) *phase {
	p := &phase{name: name, latency: map[string]*hdrhistogram.Histogram{}}
	for _, op := range load.Operations {
		p.latency[op] = hdrhistogram.New(1, (2 * clientTimeout).Microseconds(), 3)
	}
	return p
}

// observe records an operation, corrected for coordinated omission: a client that waits 10 s for a
// response sends nothing else meanwhile, so the wait would be a single sample among thousands.
// Therefore it counts once for each operation that the client would have started in that time.
func (p *phase) observe(op load.Operation) {
	took := min(max(op.Took, time.Microsecond), 2*clientTimeout)
	_ = p.latency[op.Name].RecordCorrectedValue(took.Microseconds(), clientInterval.Microseconds()) // within range
	if op.Err != nil {
		p.failed++
		p.noteFailure(fmt.Errorf("%s after %s: %w", op.Name, op.Took.Round(time.Millisecond), op.Err))
	}
}

// noteFailure keeps the first failure, or the first wrong response if there is one.
func (p *phase) noteFailure(err error) {
	if p.failure == nil || errors.Is(err, load.ErrContradiction) && !errors.Is(p.failure, load.ErrContradiction) {
		p.failure = err
	}
}

// merge adds the measurements of another phase.
func (p *phase) merge(o *phase) {
	for op, h := range o.latency {
		p.latency[op].Merge(h)
	}
	if o.failed > 0 {
		p.failed += o.failed
		p.noteFailure(o.failure)
	}
	p.memory = max(p.memory, o.memory)
	p.duration += o.duration
	p.clients += o.clients
	p.attackers += o.attackers
}

// share returns processor time in percent of a core.
func (p *phase) share(used time.Duration) float64 {
	return 100 * used.Seconds() / max(p.duration.Seconds(), 1e-9)
}

func (p *phase) samples(op string) int64 { return p.latency[op].TotalCount() }

// percentile returns a percentile of an operation's latency in milliseconds.
func (p *phase) percentile(op string, q float64) float64 {
	return float64(p.latency[op].ValueAtQuantile(q)) / 1000
}

// line describes the phase in comparison with the quiet ones.
func (p *phase) line(quiet *phase) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s for %s: ", p.name, p.duration.Round(time.Second))
	for _, op := range load.Operations {
		fmt.Fprintf(&b, "%s %s (%s), ", op, p.latencies(op), quiet.latencies(op))
	}
	fmt.Fprintf(&b, "%d failed, %d MiB, clients %.0f%% and attackers %.0f%% of a core", p.failed, p.memory>>20, p.share(p.clients), p.share(p.attackers))
	return b.String()
}

// latencies returns the median and the 99th percentile in milliseconds.
func (p *phase) latencies(op string) string {
	return millis(p.percentile(op, 50)) + "/" + millis(p.percentile(op, 99))
}

// millis formats milliseconds, with a decimal if they are below 10.
func millis(ms float64) string {
	if ms < 10 {
		return fmt.Sprintf("%.1f", ms)
	}
	return fmt.Sprintf("%.0f", ms)
}
