package life

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
)

// history is one run with one seed. Only its own goroutine changes it.
type history struct {
	*world
	ledger
	ctx   context.Context
	t     *testing.T
	seed  uint64
	began time.Time

	sites  []*site
	target *target
	// primary is the site whose address the clients have.
	primary *site
	// clientKeys has all keys that the clients were given, the newest first. account is the id of their account.
	clientKeys []keys
	account    string
	// spareKeys are keys that the operator can still revoke.
	spareKeys   []keys
	protections []*protection
	// hadFault is set once a site has lost data, or had a wrong clock.
	hadFault bool

	// offers has the steps that are possible now, and dice makes the choices within the running one.
	offers []step
	dice   *rand.Rand
	// taken counts the steps of each kind, and diary describes what has happened.
	taken map[string]int
	diary []string
	trace io.Writer

	suspicions, earlier map[subject]suspicion
	reported            map[subject]bool
}

// step is something that can happen next.
type step struct {
	kind, name string
	weight     float64
	run        func()
}

func newHistory(ctx context.Context, t *testing.T, w *world, seed uint64) *history {
	h := &history{world: w, ctx: ctx, t: t, seed: seed, began: time.Now(), taken: map[string]int{}, reported: map[subject]bool{}}
	h.newest = map[object]*write{}
	h.trace = h.openTrace("steps")
	h.target = newTarget(h)
	a, b := newSite(h, "A"), newSite(h, "B")
	a.peer, b.peer = b, a
	h.sites, h.primary = []*site{a, b}, a
	return h
}

// openTrace returns a writer for details that only -traces keeps.
func (h *history) openTrace(name string) io.Writer {
	if *traces == "" {
		return io.Discard
	}
	f, err := os.Create(filepath.Join(*traces, fmt.Sprintf("%d-%s.log", h.seed, name)))
	require.NoError(h.t, err)
	h.t.Cleanup(func() { _ = f.Close() })
	return f
}

func (h *history) live() {
	for _, s := range h.sites {
		s.start()
	}
	h.check()
	for i := range h.steps {
		next := h.choose(i)
		h.dice = h.diceFor("step", i)
		h.taken[next.kind]++
		h.tell("%d. %s", i+1, next.name)
		next.run()
		h.sleep(pick(h.dice, 0, 0, time.Second, 3*time.Second))
		h.check()
	}
	h.tell("In the end, all that can be mended is, and time passes")
	h.mendAll()
	h.wait(longWait)
}

// diceFor returns a generator that depends only on the seed and on a purpose.
func (h *history) diceFor(purpose ...any) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendln(nil, h.seed, purpose))))
}

func pick[T any](dice *rand.Rand, among ...T) T { return among[dice.IntN(len(among))] }

// when returns one of two weights.
func when(holds bool, then, otherwise float64) float64 {
	if holds {
		return then
	}
	return otherwise
}

// taste returns how much this history likes a kind of step. Each leaves out many kinds and favours a few, so that those meet often.
func (h *history) taste(kind string) float64 {
	return pick[float64](h.diceFor("taste", kind), 0, 0, 1, 2, 6)
}

// offer makes a step possible. Its name is the kind, and the site if there is one.
func (h *history) offer(kind string, s *site, weight float64, run func()) {
	name := kind
	if s != nil {
		name += " at " + s.name
	}
	if weight > 0 {
		h.offers = append(h.offers, step{kind, name, weight, run})
	}
}

// offerSeldom is like offer for a step that gets rarer each time, in favour of those that have not happened.
func (h *history) offerSeldom(kind string, s *site, weight float64, run func()) {
	h.offer(kind, s, weight/float64(1+h.taken[kind]), run)
}

// mayOffer is like offerSeldom for a step that a history can do without.
func (h *history) mayOffer(kind string, s *site, weight float64, run func()) {
	h.offerSeldom(kind, s, weight*h.taste(kind), run)
}

// choose draws a step by weight. Each step has dice of its own, so a replay in which timing makes one more step possible rarely takes another turn.
func (h *history) choose(index int) (chosen step) {
	h.offers = nil
	h.offerWaits()
	h.offerOutages()
	for _, s := range h.sites {
		h.offerFaults(s)
		h.offerRecovery(s)
		if s.isUp() {
			h.offerClients(s)
			h.offerRoles(s)
			h.offerKept(s)
			h.offerCopies(s)
		}
	}
	best := 0.0
	for _, s := range h.offers {
		if score := s.weight / h.diceFor("choice", index, s.name).ExpFloat64(); score > best {
			chosen, best = s, score
		}
	}
	return chosen
}

// tell adds a line to the diary.
func (h *history) tell(format string, args ...any) {
	line := fmt.Sprintf("%4.0fs %s", time.Since(h.began).Seconds(), fmt.Sprintf(format, args...))
	h.diary = append(h.diary, line)
	fmt.Fprintln(h.trace, time.Now().UTC().Format("15:04:05.000"), line)
}

// detail adds a line about the running step.
func (h *history) detail(format string, args ...any) { h.tell("      "+format, args...) }

func (h *history) sleep(d time.Duration) {
	if !retry.Pause(h.ctx, d) || h.ctx.Err() != nil {
		h.t.Skip("interrupted")
	}
}

// story returns the steps so far, and how to repeat them.
func (h *history) story() string {
	return fmt.Sprintf("%s\nReplay: go test ./cmd/internal/rig/process/life -run Life -seed %d\nThe target is %s. Clocks can be wrong: %v.",
		strings.Join(h.diary, "\n"), h.seed, h.store.make, h.hasClockFaults)
}
