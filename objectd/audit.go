package objectd

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/transport/retry"
	"catena/objectd/store"
)

// If most disks of a chain go back to older copies, or a chain is forced to start from an old replica, its members
// lack chunks without knowing it. The protocol cannot tell such a chunk from one that was removed, but the index
// can. So each data chain is audited in every epoch, and whenever a survey finds a missing chunk. The node looks for chunks
// that its disks have and a member lacks. If an object needs one, the chunk is missing, and it is restored (restore.go).
//
// The members report an epoch to the masters only after its audit. So the chain does not count as complete, and
// loses no replica, while chunks may be missing. An audit that cannot restore or check every chunk is repeated, and
// until then the members report that they lack chunks. The masters then replace only a member whose disk is full.
//
// In a cluster, the node of the head compares the members, and the masters wait for the head's report. Any other node
// checks only its own former members and quarantine. If it has neither, it asks nobody, and its member reports at once.
// The exception is a member's first audit after a start. Its disk may have lost chunks, and the epoch need not change.

const (
	// auditPage is the number of chunks that are compared together.
	auditPage = 1000
	// maxAuditBackoff is the longest pause between two attempts, as a multiple of an attempt's duration.
	maxAuditBackoff = 10
	// reviewStallTimeout is the time after which a review on a full disk is assumed to wait for room.
	reviewStallTimeout = 10 * time.Second
)

// auditSet has the auditors of a node.
type auditSet struct {
	*nodeView
	replicas *replicaSet
	members  *memberClient
	finder   *copyFinder
	auditors sync.Map // of chain.ChainID to *auditor
	auditing sync.WaitGroup
}

// auditor audits one data chain.
type auditor struct {
	*auditSet
	chain chain.ChainID
	// wake has an element if the chain may need an audit.
	wake chan struct{}

	// audited is the epoch of the last attempt, or nil.
	audited atomic.Pointer[chain.Epoch]
	// lacksChunks is set once a chunk is or may be missing, until an audit is complete.
	lacksChunks atomic.Bool
	// passedOnce is set once an audit was complete. Only run uses it.
	passedOnce bool
	// ordered is a member that an orderedPass has left with a large gap, or nil. Each further attempt would restart the pass of others.
	ordered *dataReplica
}

// startAudit starts the audit of a chain's new epoch. The caller holds mapMu.
func (s *auditSet) startAudit(id chain.ChainID) {
	a := s.auditorOf(id)
	if a == nil {
		a = &auditor{auditSet: s, chain: id, wake: make(chan struct{}, 1)}
		s.auditors.Store(id, a)
		s.auditing.Go(a.run)
	}
	a.request()
}

// auditorOf returns the auditor of a chain, or nil if the map has no such data chain.
func (s *auditSet) auditorOf(id chain.ChainID) *auditor {
	a, _ := s.auditors.Load(id)
	found, _ := a.(*auditor)
	return found
}

func (s *auditSet) requestAll() {
	s.auditors.Range(func(_, a any) bool { a.(*auditor).request(); return true })
}

// endRetired ends the auditors of retired chains. The caller holds mapMu.
func (s *auditSet) endRetired(m *chain.Map) {
	for id, a := range s.auditors.Range {
		if m.IsRetired(id.(chain.ChainID)) {
			s.auditors.Delete(id)
			a.(*auditor).request()
		}
	}
}

func (a *auditor) request() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// result reports whether the chain may lack chunks in an epoch. isKnown is false until an attempt has shown either. An attempt
// sets audited last, so the result of an earlier epoch cannot pass for this one.
func (a *auditor) result(e chain.Epoch) (lacksChunks, isKnown bool) {
	audited := a.audited.Load()
	lacksChunks = a.lacksChunks.Load()
	return lacksChunks, lacksChunks || audited != nil && *audited == e
}

// run audits the chain until the node stops, or the chain is retired.
func (a *auditor) run() {
	var nextAttempt <-chan time.Time
	for failures := 0; ; {
		select {
		case <-a.wake:
			failures = 0
		case <-nextAttempt:
		case <-a.stop:
			return
		}
		if a.auditorOf(a.chain) != a {
			return
		}
		nextAttempt = nil
		if took, decoded, complete := a.attempt(); !complete {
			if decoded > 0 { // a rebuild that has run for hours must not pause for as long
				took, failures = 0, 0
			}
			failures++
			nextAttempt = time.After(max(took, time.Second) * time.Duration(min(failures, maxAuditBackoff)))
		}
	}
}

// attempt audits the newest epoch. If a member is down, it changes no result: the masters know that the chain is incomplete.
// decoded is the number of shards that it has restored.
func (a *auditor) attempt() (took time.Duration, decoded int, complete bool) {
	c, ok := a.awaitReviews()
	began := time.Now()
	if ok {
		decoded, complete = a.audit(&c)
		a.lacksChunks.Store(!complete)
		a.passedOnce = a.passedOnce || complete
	} else if c.Kind == chain.KindCoded {
		a.lacksChunks.Store(true) // its member may be about to start empty
	}
	a.audited.Store(&c.Epoch)
	a.report(&c)
	return time.Since(began), decoded, complete
}

// comparesReplicas reports whether this node compares the lists of the chain's replicas.
func (a *auditor) comparesReplicas(c *chain.Config) bool {
	m := a.Map()
	isLocal := func(r chain.ReplicaID) bool { return !a.isRemote(m, r.Store) }
	return isLocal(c.Head()) || !a.passedOnce && slices.ContainsFunc(c.Serving, isLocal) || len(a.formerMembers(c)) > 0
}

// formerMembers returns the replicas on this node that have left the chain.
func (a *auditor) formerMembers(c *chain.Config) (former []chain.ReplicaID) {
	for _, r := range a.replicas.all() {
		if b := r.base(); b.addr.chain == a.chain && !c.Member(b.addr.replica) && !b.disk.hasFailed() {
			former = append(former, b.addr.replica)
		}
	}
	return former
}

// hasQuarantined reports whether this node has or may have copies of the chain's chunks in quarantine.
func (a *auditor) hasQuarantined() bool {
	for _, d := range a.disks() {
		if d.hasFailed() {
			continue
		}
		if page, err := a.listQuarantine(d, nil, 1); err != nil || len(page) > 0 {
			return true
		}
	}
	return false
}

// report makes the members' disks report to the masters soon.
func (a *auditor) report(c *chain.Config) {
	for _, member := range c.Serving {
		if d := a.disks()[member.Store]; d != nil {
			d.reportDue.Store(true)
		}
	}
}

// awaitReviews returns the newest configuration once its members have compared their chunks with their neighbours', or
// one has no room to finish that. It does not wait if this node has nothing to audit. ok is false if a member is down, or
// the node stops. A member on another node that does not answer is not down: the masters may still hear from it.
// awaitReviews keeps asking it, but the chain reports that it may lack chunks meanwhile (unanswered.go).
func (a *auditor) awaitReviews() (c chain.Config, ok bool) {
	began, silence := time.Now(), silenceWatch{auditor: a}
	defer silence.end()
	var backoff time.Duration
	for {
		c = a.Map().Chains[a.chain]
		if !a.comparesReplicas(&c) && !a.hasQuarantined() {
			return c, true
		}
		review, err := a.members.reviewOf(&c)
		if err != nil && !errors.Is(err, errNoAnswer) {
			return c, false
		}
		silence.observe(&c, err)
		if review.Done || review.Stalled && time.Since(began) >= reviewStallTimeout {
			return c, true
		}
		backoff = retry.Backoff(backoff, 10*time.Millisecond, comparePause)
		if !a.pause(backoff) {
			return c, false
		}
	}
}

// audit restores the missing chunks. complete is set if every chunk was checked and every restore succeeded.
func (a *auditor) audit(c *chain.Config) (decoded int, complete bool) {
	p := &auditPass{auditor: a, config: c, survey: a.newSurvey()}
	listed := (!a.comparesReplicas(c) || p.checkReplicas() == nil) && p.checkQuarantine() == nil
	p.restore()
	decoded, err := p.checkShards()
	p.restored += decoded
	p.log()
	return decoded, listed && err == nil && p.failed == 0 && !p.isInconclusive
}

// auditPass is the state of one audit.
type auditPass struct {
	*auditor
	config *chain.Config
	survey *survey
	// missing has the chunks that restore has yet to handle. restored and failed count the others.
	missing          []data.Header
	restored, failed int
	// isInconclusive is set once a member or tablet has not answered for a chunk, or once a shard is missing that
	// no object is known to need.
	isInconclusive bool
}

// checkReplicas checks the chunks of the chain's members and former members, page by page, where their digests differ.
func (p *auditPass) checkReplicas() error {
	replicas := slices.Concat(p.config.Serving, p.formerMembers(p.config))
	isFormer := func(r chain.ReplicaID) bool { return p.config.Position(r) < 0 }
	differences := p.differencesOf(replicas)
	for after := (chain.ChunkID{}); ; {
		var isLeft bool
		if after, isLeft = differences.Skip(after); !isLeft {
			return nil
		}
		var union data.Union[chain.ReplicaID]
		for _, r := range replicas {
			page, more, err := p.members.listChunksOf(p.chain, r, after, auditPage)
			if chain.IsRefusal(err, chain.RefusedFailed) && isFormer(r) && p.config.Kind == chain.KindCoded {
				continue // damaged rows may have caused the rebuild, and the siblings list all that it needs
			}
			if err != nil { // also if a former member was removed meanwhile; the next attempt leaves it out
				return err
			}
			union.Add(r, page, more)
		}
		chunks, more := union.Page()
		for _, c := range chunks {
			if members := len(slices.DeleteFunc(c.Holders, isFormer)); members < len(p.config.Serving) {
				p.check(c.Header, members > 0)
			}
		}
		if !more {
			return nil
		}
		after = chunks[len(chunks)-1].Header.ID
	}
}

func (p *auditPass) differencesOf(replicas []chain.ReplicaID) *data.Differences {
	if len(replicas) == 1 {
		return data.DifferentHeaders()
	}
	digests := make([]*data.Digests, len(replicas))
	for i, r := range replicas {
		digests[i] = p.members.digestsOf(p.config, r)
	}
	return data.DifferentHeaders(digests...)
}

// checkQuarantine checks the chain's copies in quarantine, page by page. It must not use a disk during a check: the
// check uses the disk too, and the second use would deadlock with close.
func (p *auditPass) checkQuarantine() error {
	for _, d := range p.disks() {
		for after := (*store.QuarantinedChunk)(nil); !d.hasFailed(); {
			page, err := p.listQuarantine(d, after, auditPage)
			if err != nil {
				return err
			}
			for i := range page {
				p.check(page[i].Header, false)
			}
			if len(page) < auditPage {
				break
			}
			after = &page[len(page)-1]
		}
	}
	return nil
}

var errNotListed = errors.New("cannot list the quarantine")

func (a *auditor) listQuarantine(d *disk, after *store.QuarantinedChunk, max int) ([]store.QuarantinedChunk, error) {
	pages := make(chan []store.QuarantinedChunk, 1)
	if !a.finder.tryOn(d, func() bool {
		page, err := d.st.ListQuarantined(a.chain, after, max)
		pages <- page
		return err == nil
	}) {
		return nil, errNotListed
	}
	return <-pages, nil
}

// check restores a chunk if it is missing. If its tablet is down and any member has it, check assumes that an object
// needs it. At worst, it becomes an orphan.
func (p *auditPass) check(h data.Header, memberHasIt bool) {
	need := p.survey.lookUp(p.chain, h)
	p.isInconclusive = p.isInconclusive || need == needUnknown
	if need != needRestore && (need != needUnknown || !memberHasIt) {
		return
	}
	p.lacksChunks.Store(true)
	p.report(p.config)
	if p.missing = append(p.missing, h); len(p.missing) == restoreBatch {
		p.restore()
	}
}
