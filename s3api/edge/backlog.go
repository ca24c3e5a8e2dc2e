package edge

import (
	"errors"
	"log/slog"
	"net/netip"
	"time"
)

// The backlog is the set of uploads that wait for data chains or for a processor. If they arrive faster than the server
// takes them, it would grow until it has all slots. Each upload would then be so slow that its client gives up. So while the backlog is
// too long, new uploads of the networks that cause it are refused before their bodies are read.
//
// Uploads that wait for their clients or for a tablet are not in the backlog. Those in progress are never refused. They
// share the disks, for which networks take turns (FrameTurns).

const (
	// The backlog is too long if it has maxBacklog uploads, and minBacklog of them are older than backlogAge. With more
	// than about 300 uploads of 1 MiB, the bodies exceed the default memory, and the rate falls.
	maxBacklog = 288
	backlogAge = time.Second
	// It is also too long if minBacklog uploads are slower than starvedRate after starvedAge, which is longer than a
	// failover. That protects slow disks.
	starvedRate = 256 << 10
	starvedAge  = 8 * time.Second
	// minBacklog is also the number of uploads that each network may always have in the backlog.
	minBacklog = 32
	// maxExemptBody is the length of the longest body that goes to a tablet instead of a data chain.
	maxExemptBody = 64 << 10
)

var errBacklog = errors.New("too many uploads are waiting for the disks")

// backlog is the result of a count.
type backlog struct {
	total, old, starved int
	networks            map[netip.Prefix]int
	credentials         map[credential]int
	// maxPerCredential is the largest number in credentials.
	maxPerCredential int
	// countAt is the time of the next count.
	countAt time.Duration
}

// refuses reports whether the backlog is too long, and a network has at least an average part of it. It spares a network if both it
// and its credential have less than half of what another credential has. The larger credential must then be spread over many addresses.
func (b *backlog) refuses(from netip.Prefix, cred credential) bool {
	own := b.networks[from]
	tooLong := b.total >= maxBacklog && b.old >= minBacklog || b.starved >= minBacklog
	isSpared := 2*max(own, b.credentials[cred]) < b.maxPerCredential
	return tooLong && own >= minBacklog && own*len(b.networks) >= b.total && !isSpared
}

// checkBacklog returns SlowDown for a long upload that would only add to the backlog.
func (ex *exchange) checkBacklog() error {
	if !ex.isUpload() || ex.bodyLength() <= maxExemptBody {
		return nil
	}
	from := ex.party()
	uploads, refused := ex.srv.slots.backlogOf(from, ex.credential(), ex.srv.clock())
	if !refused {
		return nil
	}
	ex.srv.overload.noteHolders("most_uploads", func() []any {
		return []any{slog.Int(partyName(from), uploads), slog.String("refused", ex.route.Path)}
	})
	return slowDown().WithCause(errBacklog)
}

// backlogOf returns the number of uploads that a network has in the backlog, and whether it may add no more.
func (s *slots) backlogOf(from netip.Prefix, cred credential, now time.Duration) (uploads int, refused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.backlog.countAt {
		s.backlog = s.countBacklog()
		s.backlog.countAt = now + searchInterval
	}
	return s.backlog.networks[from], s.backlog.refuses(from, cred)
}

// isInBacklog reports whether the request waits for data chains, or for a turn to hash its body. Other goroutines may call it.
func (ex *exchange) isInBacklog() bool { return ex.space.IsWriting() || ex.awaitsHashing.Load() }

// countBacklog counts the uploads in the backlog. The caller holds mu.
func (s *slots) countBacklog() backlog {
	b, now := backlog{networks: map[netip.Prefix]int{}, credentials: map[credential]int{}}, time.Now()
	for ex := range s.holders {
		if !ex.isInBacklog() {
			continue
		}
		b.total++
		b.networks[ex.party()]++
		cred := ex.credential()
		b.credentials[cred]++
		b.maxPerCredential = max(b.maxPerCredential, b.credentials[cred])
		// The age is without the waits for the client. A copy receives nothing, so its rate is unknown.
		age, received := now.Sub(ex.start)-time.Duration(ex.clientWait.Load()), ex.c.wire.received.Load()
		if age >= backlogAge {
			b.old++
		}
		if age >= starvedAge && received > 0 && float64(received) < starvedRate*age.Seconds() {
			b.starved++
		}
	}
	return b
}
