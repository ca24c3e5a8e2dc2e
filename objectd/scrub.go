package objectd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/objectd/scrub"
	"catena/objectd/store"
)

// runScrub scrubs a disk until it fails or the node stops.
func (n *Node) runScrub(d *disk) {
	ctx, cancel := context.WithCancel(n.background)
	defer cancel()
	d.running.Go(func() {
		select {
		case <-d.failedCh:
			cancel()
		case <-ctx.Done():
		}
	})
	cfg := n.cfg.Scrub
	cfg.Neighbours = n.scrubbers
	if n.cfg.HardDiskScrubInterval > 0 {
		cfg.CurrentInterval = func() time.Duration { return n.scrubInterval(d.id) }
	}
	s := scrub.New(cfg, d.id, scrubTarget{d.st, n, d}, n.cfg.Logger.With("store", d.id.String()))
	d.scrubber.Store(s)
	s.Run(ctx)
}

// scrubInterval returns the interval of a store. Without a map, it returns the longer one, so that no pass begins too early.
func (n *Node) scrubInterval(id chain.StoreID) time.Duration {
	isSSD := func(s chain.Store) bool { return s.ID == id && s.Class == chain.ClassSSD }
	if m := n.Map(); m != nil && (m.FirstFeature < chain.FeatureDiskOrder || slices.ContainsFunc(m.Stores, isSSD)) {
		return n.cfg.Scrub.Interval
	}
	return n.cfg.HardDiskScrubInterval
}

func (n *Node) scrubbers() (all []*scrub.Scrubber) {
	for _, d := range n.disks() {
		if s := d.scrubber.Load(); s != nil {
			all = append(all, s)
		}
	}
	return all
}

// RequestScrub starts a pass on every working disk: see scrub.Scrubber.Request.
func (n *Node) RequestScrub(id string) {
	for _, s := range n.scrubbers() {
		s.Request(id)
	}
}

// StopScrub stops the requested pass on every disk: see scrub.Scrubber.Stop.
func (n *Node) StopScrub() {
	for _, s := range n.scrubbers() {
		s.Stop()
	}
}

// CountDamagedFile calls store.Store.CountDamagedFile. It returns false if the store does not work.
func (n *Node) CountDamagedFile(id chain.StoreID) bool {
	d := n.disks()[id]
	if d == nil || d.hasFailed() {
		return false
	}
	d.st.CountDamagedFile()
	return true
}

// ScrubStatus returns the status of the scrub on each working disk. It never waits for a disk.
func (n *Node) ScrubStatus() map[chain.StoreID]scrub.Status {
	out := map[chain.StoreID]scrub.Status{}
	for id, d := range n.disks() {
		if s := d.scrubber.Load(); s != nil && !d.hasFailed() {
			out[id] = s.Status()
		}
	}
	return out
}

// scrubTarget implements scrub.Target.
type scrubTarget struct {
	*store.Store
	node *Node
	disk *disk
}

func (t scrubTarget) IsBusy() bool { return t.node.load.isBusy() || t.disk.sched.IsCopying() }

func (t scrubTarget) Faults() scrub.Faults {
	return scrub.Faults{Failures: t.disk.incarnation - 1, DamagedReads: t.DamagedReads()}
}

func (t scrubTarget) SaveScrubState(b []byte) error {
	t.disk.begin()
	defer t.disk.end()
	return t.Store.SaveScrubState(b)
}

func (t scrubTarget) Verify(at store.Cursor) (store.Step, error) {
	if t.node.Map() == nil {
		return store.Step{}, errors.New("the replicas have not started yet")
	}
	step, err := t.Store.Verify(at, t.isNeeded)
	for _, p := range step.DamagedPayloads {
		t.repairPayload(p)
	}
	return step, err
}

func (t scrubTarget) addressOf(k store.Key) address {
	return address{k.Chain, chain.ReplicaID{Store: t.disk.id, Incarnation: k.Incarnation}}
}

func (t scrubTarget) isNeeded(k store.Key) bool { return t.node.isNeeded(t.disk, k) }

// isNeeded reports whether a replica on a disk is a member, or its chain lacks one. Any other replica awaits its removal, and
// nothing would repair it.
func (n *Node) isNeeded(d *disk, k store.Key) bool {
	m := n.Map()
	if m == nil {
		return true
	}
	c, ok := m.Chains[k.Chain]
	return !ok && !m.IsRetired(k.Chain) || c.Member(chain.ReplicaID{Store: d.id, Incarnation: k.Incarnation}) || len(c.Serving) < int(c.Factor)
}

// repairPayload repairs a payload in place. The masters learn of the damage only if that fails, because they would replace the
// whole replica, whose other rows may be the last intact ones.
func (t scrubTarget) repairPayload(p store.DamagedPayload) {
	r, ok := t.node.replicas.lookup(t.addressOf(p.Key)).(*indexReplica)
	if !ok || r.ended.Load() {
		return
	}
	err := p.Err
	switch {
	case isJoining(r):
	case p.Cached != nil:
		err = t.disk.change(func(done func(error)) { t.RepairPayload(p.Key, p.Row, p.Cached, done) })
	default:
		err = r.repairRow(p.Row)
	}
	if err != nil {
		r.reportDamage(p.Err)
		return
	}
	t.node.cfg.Logger.Warn("damaged payload repaired", "store", t.disk.id.String(), "err", p.Err)
}

func (t scrubTarget) Unrepaired() (problems []string) {
	add := func(what string, n int) {
		if n > 0 {
			problems = append(problems, fmt.Sprintf("%s: %d", what, n))
		}
	}
	add("damaged chunks", len(slices.DeleteFunc(t.Damaged(), func(c store.DamagedChunk) bool { return !t.isNeeded(c.Key) })))
	add("replicas with damaged rows", len(slices.DeleteFunc(t.node.replicas.on(t.disk), func(r replica) bool {
		a := r.base()
		return !t.isNeeded(a.key) || a.damageReported.Load() == 0 && !a.isListedDamaged()
	})))
	if t.IsRepairingLog() {
		problems = append(problems, "its log is damaged, and compaction has not replaced it yet")
	}
	return problems
}
