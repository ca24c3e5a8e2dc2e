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

// maxQueuedReads bounds the events of reads that wait for one target in this gateway.
const maxQueuedReads = 1024

// reader has the rules of one bucket and target that ask for events of reads.
type reader struct {
	to    target.ID
	owner string
	rules []rules.ReadRule
}

// readIndex has the readers of each bucket. Every GET consults it, so a lookup takes no lock.
type readIndex struct {
	byBucket atomic.Pointer[map[string][]reader]
	mu       sync.Mutex
	// edits counts the calls of set.
	edits atomic.Uint64
}

func (x *readIndex) get(bucket string) []reader {
	if m := x.byBucket.Load(); m != nil {
		return (*m)[bucket]
	}
	return nil
}

func addReaders(m map[string][]reader, bucket, owner string, subs ...tablet.Subscriber) {
	for i := range subs {
		if list := rules.ReadRules(&subs[i]); len(list) > 0 {
			m[bucket] = append(m[bucket], reader{to: target.ID(subs[i].Name), owner: owner, rules: list})
		}
	}
}

// set replaces the readers of one bucket.
func (x *readIndex) set(bucket, owner string, subs []tablet.Subscriber) {
	x.mu.Lock()
	defer x.mu.Unlock()
	next := map[string][]reader{}
	if old := x.byBucket.Load(); old != nil {
		maps.Copy(next, *old)
	}
	delete(next, bucket)
	addReaders(next, bucket, owner, subs...)
	x.byBucket.Store(&next)
	x.edits.Add(1)
}

// replace replaces all readers, unless set was called since edits had the given count.
func (x *readIndex) replace(all map[string][]reader, edits uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.edits.Load() == edits {
		x.byBucket.Store(&all)
	}
}

// WantsReads reports whether a bucket has a rule for events of reads. A rule that another gateway has stored takes some seconds to count.
func (s *Service) WantsReads(bucket string) bool { return len(s.reads.get(bucket)) > 0 }

// PublishRead sends the event of a read to the targets whose rules select it. It never blocks, and drops what a target cannot take.
// If e has an Owner, it must be that of the bucket.
func (s *Service) PublishRead(e message.Event) {
	for _, r := range s.reads.get(e.Bucket) {
		i := slices.IndexFunc(r.rules, func(rule rules.ReadRule) bool { return rule.Matches(&e) })
		o := s.outlets.peek()[r.to]
		isStale := e.Owner != "" && e.Owner != r.owner // another account has taken the name
		if i < 0 || o == nil || isStale || !s.maySend(r.owner, o.Target) {
			continue
		}
		if !o.isPushed() || len(o.reads) == cap(o.reads) {
			o.health.droppedReads.Add(1)
			continue
		}
		e.RuleID, e.Owner = r.rules[i].ID, r.owner
		select {
		case o.reads <- s.siteIn(o.Form).Encode(o.Form, &e):
		default:
			o.health.droppedReads.Add(1)
		}
	}
}

// sendReads tries each message once.
func (o *outlet) sendReads() {
	for {
		select {
		case <-o.ctx.Done():
			return
		case m := <-o.reads:
			if results, err := o.send(o.ctx, []sink.Message{m}); err != nil || results[0] != nil {
				o.health.droppedReads.Add(1)
			} else {
				o.health.delivered.Add(1)
			}
		}
	}
}
