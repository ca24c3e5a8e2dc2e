package objectd

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store"
)

// If most disks of a chain go back to older copies, or a chain is forced to start from an old replica, its members
// lack chunks without knowing it. The protocol cannot tell such a chunk from one that was removed, but the index
// can. So each data chain is audited once in every epoch: the node looks for chunks that its disks have and a member
// lacks. If an object needs one, the chunk is missing, and it is restored (restore.go).
//
// The members report an epoch to the masters only after its audit. So the chain does not count as complete, and
// loses no replica, while chunks may be missing.

const (
	// auditPage is the number of chunks that are compared together.
	auditPage = 1000
	// auditRetry is the shortest time until an incomplete audit is repeated.
	auditRetry = 20 * time.Second
)

// auditor audits one data chain.
type auditor struct {
	node  *Node
	chain chain.ChainID
	// wake has an element if the chain may need an audit.
	wake chan struct{}

	// audited is the epoch of the last audit, or nil.
	audited atomic.Pointer[chain.Epoch]
	// lacksChunks is set from the first missing chunk until an audit leaves none.
	lacksChunks atomic.Bool
	// restoring has the chunks that the members are asked to copy, or nil.
	restoring atomic.Pointer[[]data.Header]
}

// startAudit starts the audit of a chain's new epoch. The caller holds mapMu.
func (n *Node) startAudit(id chain.ChainID) {
	a := n.auditorOf(id)
	if a == nil {
		a = &auditor{node: n, chain: id, wake: make(chan struct{}, 1)}
		n.auditors.Store(id, a)
		n.auditing.Go(a.run)
	}
	a.request()
}

// auditorOf returns the auditor of a chain, or nil if the map has no such data chain.
func (n *Node) auditorOf(id chain.ChainID) *auditor {
	a, _ := n.auditors.Load(id)
	found, _ := a.(*auditor)
	return found
}

func (a *auditor) request() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// isAuditing reports whether it is not yet known if the members of an epoch lack chunks.
func (a *auditor) isAuditing(e chain.Epoch) bool {
	audited := a.audited.Load()
	return (audited == nil || *audited != e) && !a.lacksChunks.Load()
}

// run audits the chain until the node stops.
func (a *auditor) run() {
	var retry <-chan time.Time
	for {
		select {
		case <-a.wake:
		case <-retry:
		case <-a.node.stop:
			return
		}
		c, known, ok := a.awaitReviews()
		began := time.Now()
		if retry = nil; !ok || !a.audit(&c, known) {
			retry = time.After(max(auditRetry, 10*time.Since(began)))
		}
		a.audited.Store(&c.Epoch)
		a.report(&c)
	}
}

// report makes the members' disks report to the masters soon.
func (a *auditor) report(c *chain.Config) {
	for _, member := range c.Serving {
		if d := a.node.disks[member.Store]; d != nil {
			d.reportDue.Store(true)
		}
	}
}

// awaitReviews returns the newest configuration once its members have compared their chunks with their neighbours'. known has
// the chunks that they know they lack. ok is false if a member does not run on this node, or the node stops.
func (a *auditor) awaitReviews() (c chain.Config, known map[chain.ChunkID]bool, ok bool) {
	for backoff := 10 * time.Millisecond; ; backoff = min(2*backoff, comparePause) {
		c = a.node.Map().Chains[a.chain]
		if _, err := a.node.membersOf(&c); err != nil {
			return c, nil, false
		}
		if known, ok = a.node.lacked(&c); ok || !a.node.pause(backoff) {
			return c, known, ok
		}
	}
}

// audit restores the missing chunks, apart from the known ones. It reports whether no other can be missing afterwards.
func (a *auditor) audit(c *chain.Config, known map[chain.ChunkID]bool) (complete bool) {
	p := &auditPass{auditor: a, config: c, known: known, survey: a.node.newSurvey()}
	listed := p.checkReplicas() == nil && p.checkQuarantine() == nil
	p.restore()
	if listed {
		a.lacksChunks.Store(p.failed > 0)
	}
	p.log()
	return listed && p.failed == 0 && !p.survey.hasUnknown
}

// auditPass is the state of one audit.
type auditPass struct {
	*auditor
	config *chain.Config
	known  map[chain.ChunkID]bool
	survey *survey
	// missing has the chunks that restore has yet to handle. restored and failed count the others.
	missing          []data.Header
	restored, failed int
}

// checkReplicas checks the chunks of the chain's members and former members, page by page.
func (p *auditPass) checkReplicas() error {
	replicas := slices.Clone(p.config.Serving)
	for _, r := range p.node.allReplicas() {
		if a := r.base(); a.addr.chain == p.chain && !p.config.Member(a.addr.replica) && !a.disk.hasFailed() {
			replicas = append(replicas, a.addr.replica)
		}
	}
	for after := (chain.ChunkID{}); ; {
		members, end, err := p.listPage(replicas, after)
		if err != nil {
			return err
		}
		for h, count := range members {
			if count < len(p.config.Serving) {
				p.check(h, count > 0)
			}
		}
		if after = end; end == (chain.ChunkID{}) {
			return nil
		}
	}
}

// listPage returns the next chunks of some replicas, with the number of members that have each. end is the last id of the
// page, or zero for the last page.
func (p *auditPass) listPage(replicas []chain.ReplicaID, after chain.ChunkID) (members map[data.Header]int, end chain.ChunkID, err error) {
	members = map[data.Header]int{}
	for _, r := range replicas {
		page, more, err := p.node.ListChunks(context.Background(), p.chain, r, after, auditPage)
		weight := 0
		if p.config.Position(r) >= 0 {
			weight = 1
		}
		if err != nil && weight > 0 { // a former member may have been removed
			return nil, end, err
		}
		for _, h := range page {
			members[h] += weight
		}
		if more && (end == chain.ChunkID{} || page[len(page)-1].ID.Compare(end) < 0) {
			end = page[len(page)-1].ID
		}
	}
	for h := range members {
		if (end != chain.ChunkID{}) && h.ID.Compare(end) > 0 {
			delete(members, h)
		}
	}
	return members, end, nil
}

// checkQuarantine checks the chain's copies in quarantine.
func (p *auditPass) checkQuarantine() error {
	for _, d := range p.node.disks {
		if d.hasFailed() {
			continue
		}
		list := func(visit func(store.QuarantinedChunk) bool) error { return d.st.EachQuarantinedOf(p.chain, visit) }
		_, err := d.eachQuarantined(list, func(_ chain.StoreID, q store.QuarantinedChunk) bool {
			p.check(q.Header, false)
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// check restores a chunk if it is missing. If a member has it, that is assumed while its tablet is down: the chunk is
// probably not deleted, and at worst becomes an orphan.
func (p *auditPass) check(h data.Header, memberHasIt bool) {
	if p.known[h.ID] {
		return
	}
	need := p.survey.need(p.chain, h)
	if need != needRestore && (need != needUnknown || !memberHasIt) {
		return
	}
	p.lacksChunks.Store(true)
	p.report(p.config)
	if p.missing = append(p.missing, h); len(p.missing) == restoreBatch {
		p.restore()
	}
}
