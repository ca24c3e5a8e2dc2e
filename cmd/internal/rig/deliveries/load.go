package deliveries

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/events/message"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

const (
	// burst is the number of writes of one key without a pause. Their events then wait together.
	burst = 3
	// maxWrites is the number of writes after which a key is replaced.
	maxWrites = 12
)

// Config configures a Load. All fields are required.
type Config struct {
	// Seed determines the writes and the faults of the receiver, but not their interleaving.
	Seed uint64
	// Pause is the time between two bursts of a client. All clients begin them at the same instant.
	Pause time.Duration
	// Timeout bounds a write.
	Timeout time.Duration
}

// Load has the buckets that send events, the ledger of their writes, and their receiver. A cluster can have only one.
type Load struct {
	*Receiver
	cfg Config

	mu     sync.Mutex
	rng    *rand.Rand
	ledger map[Path]*History
	// idle has the keys that a client may take. The client then owns the key's history.
	idle []Path
	// finding is the first error that no fault explains.
	finding error
}

// New returns a load. Prepare must succeed before Run.
func New(cfg Config) *Load {
	return &Load{Receiver: newReceiver(cfg.Seed), cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 1)), ledger: map[Path]*History{}}
}

// Key returns the name of a key. Keys have random numbers, so that a split at any of them divides those in use.
func Key(n uint32) string { return fmt.Sprintf("k%08x", n) }

// Rules returns the rules that send all events of a bucket to its target.
func Rules(bucket string) s3xml.Notification {
	name := Target
	if bucket == BoundedBucket {
		name = BoundedTarget
	}
	rule := s3xml.NotificationRule{ID: "all", ARN: "arn:minio:sqs::" + name + ":webhook"}
	for _, event := range message.Writes {
		rule.Events = append(rule.Events, string(event))
	}
	return s3xml.Notification{Rules: []s3xml.NotificationRule{rule}}
}

// Prepare creates the buckets and their rules. It may be repeated after an error.
func (l *Load) Prepare(ctx context.Context, s Store) error {
	for _, bucket := range Buckets() {
		if err := s.CreateBucket(ctx, bucket, bucket == LockedBucket); err != nil {
			return fmt.Errorf("deliveries: create %s: %w", bucket, err)
		}
	}
	source := Path{Bucket: PlainBucket, Key: SourceKey}
	_, err := s.Attributes(ctx, source, "")
	if objects.KindOf(err) == objects.KindNoSuchKey {
		_, err = s.Write(ctx, source, Write{Name: message.Put}, sourceBody)
	}
	if err != nil {
		return fmt.Errorf("deliveries: put %s: %w", source, err)
	}
	for _, bucket := range Buckets() {
		if err := s.SetRules(ctx, bucket, Rules(bucket)); err != nil {
			return fmt.Errorf("deliveries: set the rules of %s: %w", bucket, err)
		}
	}
	return nil
}

// Run runs a client until ctx ends, and waits for its last request. It may be called repeatedly and concurrently.
func (l *Load) Run(ctx context.Context, s Store) {
	l.mu.Lock()
	rng := rand.New(rand.NewPCG(l.rng.Uint64(), 0))
	l.mu.Unlock()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(l.cfg.Pause - time.Duration(time.Now().UnixNano())%l.cfg.Pause):
		}
		p, h := l.takeKey()
		for i := 0; i < burst && h.takesWrites(p) && ctx.Err() == nil; i++ {
			l.write(ctx, s, rng, p, h)
		}
		if h.takesWrites(p) {
			l.mu.Lock()
			l.idle = append(l.idle, p)
			l.mu.Unlock()
		}
	}
}

func (h *History) takesWrites(p Path) bool {
	n := len(h.Writes)
	return n == 0 || !p.expires() && n < maxWrites && !h.Writes[n-1].IsUnknown
}

// takeKey returns an idle key or a new one. So the writes of a key pass through different gateways.
func (l *Load) takeKey() (Path, *History) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := l.rng.IntN(len(l.idle) + 1); i < len(l.idle) {
		p := l.idle[i]
		l.idle = slices.Delete(l.idle, i, i+1)
		return p, l.ledger[p]
	}
	for {
		p := Path{Bucket: Buckets()[l.rng.IntN(len(Buckets()))], Key: Key(l.rng.Uint32())}
		if p.Bucket != BoundedBucket && l.rng.IntN(2) == 0 {
			p.Key = ExpiringPrefix + p.Key
		}
		if l.ledger[p] == nil {
			l.ledger[p] = &History{}
			return p, l.ledger[p]
		}
	}
}

// write sends one write, and records it.
func (l *Load) write(ctx context.Context, s Store, rng *rand.Rand, p Path, h *History) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.cfg.Timeout)
	defer cancel()
	w, body := choose(rng, p, versionsAfter(p, h.Writes))
	id, err := s.Write(ctx, p, w, body)
	if hadNoEffect(err) {
		return
	}
	if w.AddsVersion() && p.Bucket == LockedBucket && err == nil {
		w.ID = id
	}
	w.IsUnknown = err != nil
	h.Writes = append(h.Writes, w)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil && objects.KindOf(err) != objects.KindUnknown && l.finding == nil {
		l.finding = fmt.Errorf("%w: %s of %s ended with %w", ErrViolation, w.Name, p, err)
	}
}
