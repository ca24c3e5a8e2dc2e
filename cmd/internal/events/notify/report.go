package notify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
)

// This file describes the targets for the whole cluster. The counts of events come from the tablets, one set for each feed, which is
// one bucket's subscription to one target. Errors and deliveries are known only to the gateway that sent, so a report asks all
// gateways.

// failureAge is how long a gateway's last failure marks a target as failing if the gateway does not try again. Another gateway may have
// taken over its tablets.
const failureAge = 5 * time.Minute

// Report describes all targets of the cluster. It is read-only.
type Report struct {
	At time.Time
	// Targets is sorted by ID.
	Targets []TargetReport
	// Silent has the gateways that did not answer.
	Silent []string
	// Problem is why the targets or their counts could not be read. The report then has the last known ones.
	Problem string
}

// TargetReport describes one target.
type TargetReport struct {
	Info
	// Buckets has the buckets with rules for the target.
	Buckets               []string
	Backlog, BacklogBytes uint64
	// Fill is how full the fullest backlog is, from 0 to 1. At 1, new events are dropped.
	Fill float64
	// LacksSpace is set if events wait on disks with so little free space that the backlog may hold fewer than its limit.
	LacksSpace bool
	// Oldest is the time of the oldest event in the backlog, or zero.
	Oldest time.Time
	// Dropped counts the events that were lost at a full backlog, since an operator last acknowledged that. SetAside counts the refused
	// events that wait for an operator. Delivered counts since the start of each gateway.
	Dropped, SetAside, Delivered uint64
	// IsFailing is set if events wait, and the last attempt of a gateway has failed or an event is stuck. LastError stays after a success.
	IsFailing   bool
	LastError   string
	LastErrorAt time.Time
	// Stuck is the event that has failed for longest.
	Stuck Stuck
	// MissingAt has the gateways whose environment lacks the target. The events in the tablets that they serve are not delivered.
	MissingAt []string
	// IsUnknown is set if rules name the target, but no gateway that has answered knows it. Info then has only its name and kind.
	IsUnknown bool
}

// State is what one gateway knows about the targets. It has no secrets, and travels as JSON.
type State struct {
	Targets []TargetState `json:"targets"`
}

// TargetState is the part of a State for one target.
type TargetState struct {
	Info        Info      `json:"info"`
	Delivered   uint64    `json:"delivered"`
	IsFailing   bool      `json:"failing"`
	LastError   string    `json:"last_error"`
	LastErrorAt time.Time `json:"last_error_at"`
	Stuck       Stuck     `json:"stuck,omitzero"`
}

// Peer is the answer of a gateway. State is nil if it did not answer.
type Peer struct {
	Host  string
	State *State
}

// State returns the state of this gateway without blocking.
func (s *Service) State() (state State) {
	set := s.senders.peek()
	if set == nil { // it has not read the registry yet, but must not seem to lack these
		for _, t := range s.environment {
			state.Targets = append(state.Targets, TargetState{Info: s.infoOf(definition{Target: t, isFromEnvironment: true})})
		}
	}
	for _, snd := range set.sorted() {
		h := snd.health
		stuck := h.findStuck(time.Now(), failureAge+snd.timeout)
		h.mu.Lock()
		state.Targets = append(state.Targets, TargetState{
			Info: s.infoOf(snd.definition), Delivered: h.delivered.Load(), Stuck: stuck,
			IsFailing: h.isFailing && time.Since(h.lastErrorAt) < failureAge+snd.timeout, LastError: h.lastError, LastErrorAt: h.lastErrorAt,
		})
		h.mu.Unlock()
	}
	return state
}

// Report returns a new report. A tablet or gateway that does not answer is no error, and shows in the report.
func (s *Service) Report(ctx context.Context) (Report, error) {
	r := s.refreshReport(ctx)
	return *r, ctx.Err()
}

// LastReport returns the last report without blocking. It is a few seconds old.
func (s *Service) LastReport() Report { return *s.report.Load() }

// refreshReport builds a report, and stores it as the last one unless a newer one was stored meanwhile.
func (s *Service) refreshReport(caller context.Context) *Report {
	ctx, cancel := context.WithTimeout(caller, reportEvery)
	defer cancel()
	r := &Report{At: time.Now()}
	peers := make(chan []Peer, 1)
	go func() { peers <- s.askPeers(ctx) }()
	set, targetsErr := s.senders.get(ctx, 0)
	feeds, feedsErr := s.backlogs.get(ctx, 0)
	r.Problem = phrase.FirstLine(errors.Join(targetsErr, feedsErr))
	r.merge(append([]Peer{{Host: s.cfg.Host, State: new(s.State())}}, <-peers...), feeds)

	var unnamed []*Info
	for i := range r.Targets {
		t := &r.Targets[i]
		unnamed = append(unnamed, &t.Info)
		if snd := set[t.ID()]; snd != nil && t.Problem == "" {
			t.Problem = s.checkRights(snd.Target, feeds)
		}
	}
	s.nameAccounts(ctx, unnamed...)
	for last := s.report.Load(); caller.Err() == nil && !last.At.After(r.At) && !s.report.CompareAndSwap(last, r); {
		last = s.report.Load()
	}
	return r
}

func (s *Service) askPeers(ctx context.Context) []Peer {
	if s.cfg.Peers == nil || !s.cfg.Allowed() {
		return nil
	}
	return s.cfg.Peers(ctx)
}

// checkRights returns a problem if a bucket has rules or events for a target to which its account may not send.
func (s *Service) checkRights(t target.Target, feeds []cluster.FeedBacklog) string {
	for i := range feeds {
		if b := &feeds[i]; targetOf(b) == t.ID() && (hasRules(b) || b.Rows > 0) && !s.maySend(b.Owner, t) {
			return "the account of bucket " + b.BucketName + " may not send to it, so its events wait"
		}
	}
	return ""
}

// merge sets Targets and Silent. The first gateway that knows a target describes it.
func (r *Report) merge(gateways []Peer, feeds []cluster.FeedBacklog) {
	all := map[target.ID]*TargetReport{}
	for _, g := range gateways {
		if g.State == nil {
			r.Silent = append(r.Silent, g.Host)
			continue
		}
		for _, state := range g.State.Targets {
			// gateways[0] is this gateway, which has just read the registry. The others may still list a stored target that was
			// removed, so only the targets from their environments count.
			if id := state.Info.ID(); all[id] == nil && (g.State == gateways[0].State || state.Info.FromEnvironment) {
				all[id] = &TargetReport{Info: state.Info}
			}
		}
	}
	for i := range feeds {
		b := &feeds[i]
		if id := targetOf(b); all[id] == nil && !isDrained(b) {
			all[id] = &TargetReport{Info: Info{Target: target.Target{Name: id.Name(), Kind: id.Kind()}}, IsUnknown: true}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		t := all[id]
		t.addFeeds(selectFeeds(feeds, id))
		for _, g := range gateways {
			if g.State != nil {
				t.addGateway(g)
			}
		}
		r.Targets = append(r.Targets, *t)
	}
}

func (t *TargetReport) addFeeds(feeds []cluster.FeedBacklog) {
	use := useOf(feeds)
	t.Buckets, t.Backlog, t.SetAside = use.Buckets, use.Backlog, use.SetAside
	for i := range feeds {
		b := &feeds[i]
		t.BacklogBytes += uint64(b.Bytes)
		t.Dropped += droppedOf(b)
		t.Fill, t.LacksSpace = max(t.Fill, min(1, b.Fill)), t.LacksSpace || b.LacksSpace
		if oldest := time.UnixMilli(b.Oldest); b.Rows > 0 && b.Oldest != 0 && (t.Oldest.IsZero() || oldest.Before(t.Oldest)) {
			t.Oldest = oldest
		}
	}
}

// addGateway adds what one gateway knows about the target. It must be called after addFeeds.
func (t *TargetReport) addGateway(g Peer) {
	i := slices.IndexFunc(g.State.Targets, func(state TargetState) bool { return state.Info.ID() == t.ID() })
	if i < 0 {
		if t.FromEnvironment || t.IsUnknown {
			t.MissingAt = append(t.MissingAt, g.Host)
		}
		return
	}
	state := g.State.Targets[i]
	t.Delivered += state.Delivered
	t.Problem = cmp.Or(t.Problem, state.Info.Problem)
	if t.Backlog > 0 {
		t.Stuck = older(t.Stuck, state.Stuck)
		t.IsFailing = t.IsFailing || state.IsFailing || t.Stuck.Key != ""
	}
	if state.LastErrorAt.After(t.LastErrorAt) {
		t.LastError, t.LastErrorAt = state.LastError, state.LastErrorAt
	}
}
