package objectd

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/chain/wire"
	"catena/objectd/store"
)

// The payloads of rows are repaired in place, from any replica of the chain on any node that has them
// intact. That may be one that has left the chain. The masters replace a member with damaged rows too, but
// only if another member is intact.

// checkRowsEvery is how often a disk's replicas are checked for damaged rows that may be repaired now.
const checkRowsEvery = 10 * time.Second

// maxRepairs limits how many rows of a replica are checked at a time, because all of them may stay damaged.
const maxRepairs = 256

// repairRows repairs the damaged rows on a disk until the node stops.
func (n *Node) repairRows(d *disk) {
	for n.pauseOn(d, checkRowsEvery) && !d.hasFailed() {
		for _, r := range n.replicas.on(d) {
			if !r.base().ended.Load() && !isJoining(r) { // a joiner does not have all rows yet
				r.repairRows()
			}
		}
	}
}

// reportRowDamage handles damage that the store of a disk found in a row of a replica.
func (n *Node) reportRowDamage(d *disk, k store.Key, err error) {
	if r := n.replicas.lookup(address{k.Chain, chain.ReplicaID{Store: d.id, Incarnation: k.Incarnation}}); r != nil {
		r.base().reportDamage(err)
	}
}

// isListedDamaged reports whether the masters have recorded that the replica has damaged rows.
func (a *actor) isListedDamaged() bool {
	m := a.node.cmap.Load()
	return m != nil && slices.Contains(m.Damaged[a.addr.chain], a.addr.replica)
}

// reportRows reports whether a replica can read all its rows. err is the damage that is left, or nil.
func (a *actor) reportRows(err error) {
	if err != nil {
		a.reportDamage(err)
		return
	}
	a.damageLogged.Clear() // the same damage would be new
	if reported := a.damageReported.Swap(0) != 0; reported || a.isListedDamaged() {
		r := lostReport(a.addr, a.config().Epoch, errors.New("all rows can be read"))
		r.Kind = chain.ReportRepaired
		a.node.cfg.Master.Report(r)
	}
}

// repairRows repairs the damaged rows of a replica. It reads all rows only if there is new damage, or once
// if the masters have recorded some.
func (r *indexReplica) repairRows() {
	r.recheckMalformed()
	if r.newDamage.Swap(false) || !r.checked && r.isListedDamaged() {
		r.damagedRows, r.nextRow, r.checked, r.checking = nil, nil, true, true
	}
	var damage error
	if r.checking {
		damage = r.findDamaged()
		r.checking = damage != nil
	}
	n := min(len(r.damagedRows), maxRepairs)
	left := slices.Clone(r.damagedRows[n:])
	for _, row := range r.damagedRows[:n] {
		if err := r.repairRow(row); err != nil {
			left, damage = append(left, row), err
		}
	}
	if r.damagedRows = left; damage != nil || len(left) == 0 {
		r.reportRows(damage)
	}
}

// repairRows checks whether the chunks can be listed if the masters have recorded damage. The start of a store
// repairs damaged rows of chunks.
func (r *dataReplica) repairRows() {
	r.addLostSuspects()
	if !r.isListedDamaged() {
		return
	}
	for after, more := (chain.ChunkID{}), true; more; {
		chunks, next, err := r.disk.st.List(r.key, after, removeBatch)
		if err != nil {
			r.reportRows(err)
			return
		}
		if more = next && len(chunks) > 0; more {
			after = chunks[len(chunks)-1].Header.ID
		}
	}
	r.reportRows(nil)
}

// findDamaged adds the rows with damaged payloads to damagedRows. The error is damage of the rows themselves, or
// ErrClosed if the node stops first. The next call then continues with the same page.
func (r *indexReplica) findDamaged() error {
	var stopped error
	err := r.eachPage(r.nextRow, func(page *index.Page) bool {
		for i := range page.Rows {
			if page.Rows[i].Damage != nil {
				r.damagedRows = append(r.damagedRows, page.Rows[i].Key)
			}
		}
		r.nextRow = page.Next
		select {
		case <-r.node.stop:
			stopped = store.ErrClosed
		default:
		}
		return stopped == nil
	})
	return errors.Join(err, stopped)
}

// eachPage calls visit for the rows of the replica, starting at from, page by page, until visit returns false.
func (r *indexReplica) eachPage(from []byte, visit func(*index.Page) bool) error {
	for pager := r.disk.st.NewPager(r.key); ; {
		q := r.pageQuery(from)
		q.Turn = func(int) func() { return func() {} } // clients may wait for a repair
		page, err := pager.Read(q)
		if err != nil || !visit(&page) || page.Next == nil {
			return err
		}
		from = page.Next
	}
}

// repairRow repairs a row, unless it is intact, deleted or a child's by now. It returns the damage that is left.
func (r *indexReplica) repairRow(row []byte) error {
	if owner, ok, _ := tablet.RowOwner(row); ok && r.hasPassedOn(owner) {
		return nil
	}
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		return err
	}
	_, _, err = rd.Payload(row)
	_ = rd.Close() // releases a snapshot; nothing is written
	if !errors.Is(err, store.ErrDamaged) {
		return err
	}
	b, ok := r.intactPayload(row)
	if !ok {
		return err
	}
	return r.disk.change(func(done func(error)) { r.disk.st.RepairPayload(r.key, row, b, done) })
}

// intactPayload returns a copy from any node for a payload that is damaged here. It also has all members verify theirs.
func (r *indexReplica) intactPayload(row []byte) ([]byte, bool) {
	r.disk.suspects.addRow(r.addr.chain, row)
	if b, ok := r.node.finder.findPayload(r.addr.chain, row); ok {
		return b, true
	}
	return r.node.finder.fetchPayload(r.addr.chain, row)
}

// rowReader reads the rows of a replica. It reads damaged payloads from another replica.
type rowReader struct {
	*store.Reader
	r *indexReplica
}

// Payload implements tablet.Reader.
func (rd rowReader) Payload(row []byte) (b []byte, ok bool, err error) {
	if b, ok, err = rd.Reader.Payload(row); !errors.Is(err, store.ErrDamaged) {
		return b, ok, err
	}
	rd.r.reportDamage(err)
	if b, ok = rd.r.intactPayload(row); ok {
		return b, true, nil
	}
	if best, known := rd.r.node.members.bestCopy(rd.r.addr.chain, wire.CopyCheck{Row: row}); known && best == wire.CopyDamaged {
		err = fmt.Errorf("%w: %v", errNoIntactCopy, err) // the damage is reported already
	}
	return nil, false, err
}

// replaceDamaged replaces the damaged payloads in a page by intact copies, from any replica of this chain on
// the node's disks. The payload of a row never changes, so every copy is as good. Without one, the joiner
// gets the row as damaged.
func (r *indexReplica) replaceDamaged(page *index.Page) {
	for i := range page.Rows {
		row := &page.Rows[i]
		if row.Damage == nil {
			continue
		}
		r.reportDamage(row.Damage)
		if b, ok := r.node.finder.findPayload(r.addr.chain, row.Key); ok {
			row.Payload, row.Damage, row.Flaw = b, nil, 0
		}
	}
}
