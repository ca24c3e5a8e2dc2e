package notify

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

// This file sends the events of reads, such as a GET. A read writes no change row, so the gateway that serves it matches the bucket's
// rules itself. It queues the message in memory and tries it once.

// maxQueuedReads bounds the events of reads that wait for one target in this gateway.
const maxQueuedReads = 1024

// readSubscription has the rules by which one bucket sends events of reads to one target.
type readSubscription struct {
	to    target.ID
	owner string
	rules []rules.ReadRule
}

// readIndex has the read subscriptions of each bucket. Every GET consults it, so a lookup takes no lock.
type readIndex struct {
	byBucket atomic.Pointer[map[string][]readSubscription]
	mu       sync.Mutex
	// edits counts the calls of set.
	edits atomic.Uint64
}

func (x *readIndex) get(bucket string) []readSubscription {
	if m := x.byBucket.Load(); m != nil {
		return (*m)[bucket]
	}
	return nil
}

func addReadSubscriptions(m map[string][]readSubscription, bucket, owner string, subs ...tablet.Subscriber) {
	for i := range subs {
		if list := rules.ReadRules(&subs[i]); len(list) > 0 {
			m[bucket] = append(m[bucket], readSubscription{to: target.ID(subs[i].Name), owner: owner, rules: list})
		}
	}
}

// set replaces the subscriptions of one bucket.
func (x *readIndex) set(bucket, owner string, subs []tablet.Subscriber) {
	x.mu.Lock()
	defer x.mu.Unlock()
	next := map[string][]readSubscription{}
	if old := x.byBucket.Load(); old != nil {
		maps.Copy(next, *old)
	}
	delete(next, bucket)
	addReadSubscriptions(next, bucket, owner, subs...)
	x.byBucket.Store(&next)
	x.edits.Add(1)
}

// replace replaces the subscriptions of all buckets. edits is the value of x.edits before the caller read them. If set was called
// since, they may be outdated, and replace does nothing.
func (x *readIndex) replace(all map[string][]readSubscription, edits uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.edits.Load() == edits {
		x.byBucket.Store(&all)
	}
}

// WantsReads reports whether a bucket has a rule for events of reads. A rule that another gateway has stored takes effect here after
// some seconds.
func (s *Service) WantsReads(bucket string) bool { return len(s.reads.get(bucket)) > 0 }

// PublishRead sends the event of a read to the targets whose rules select it. It never blocks, and drops what a target cannot take.
// If e has an Owner, it must be that of the bucket.
func (s *Service) PublishRead(e message.Event) {
	for _, r := range s.reads.get(e.Bucket) {
		i := slices.IndexFunc(r.rules, func(rule rules.ReadRule) bool { return rule.Matches(&e) })
		snd := s.senders.peek()[r.to]
		isStale := e.Owner != "" && e.Owner != r.owner // another account has taken the name
		if i < 0 || snd == nil || isStale || !s.maySend(r.owner, snd.Target) {
			continue
		}
		if !snd.canSend() || len(snd.reads) == cap(snd.reads) {
			snd.health.droppedReads.Add(1)
			continue
		}
		e.RuleID, e.Owner = r.rules[i].ID, r.owner
		select {
		case snd.reads <- s.siteIn(snd.Form).Encode(snd.Form, &e):
		default:
			snd.health.droppedReads.Add(1)
		}
	}
}

// sendReads sends the queued events of reads until the sender is closed. It tries each once.
func (snd *sender) sendReads() {
	for {
		select {
		case <-snd.ctx.Done():
			return
		case m := <-snd.reads:
			if results, err := snd.send(snd.ctx, []sink.Message{m}); err != nil || results[0] != nil {
				snd.health.droppedReads.Add(1)
			} else {
				snd.health.delivered.Add(1)
			}
		}
	}
}
