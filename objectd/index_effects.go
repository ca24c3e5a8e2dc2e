package objectd

import (
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// storeError reports a failure of background store work to the actor.
type storeError struct{ err error }

const (
	// pageRows and pageBytes limit a snapshot page, which should amortize a seek and a sync.
	pageRows  = 8192
	pageBytes = 4 << 20
	// logScanAfter is far more than the payloads of a page take from a cache or an SSD, and a tenth of what their seeks take.
	logScanAfter = 200 * time.Millisecond
	// backlogBytes limits a read of missed entries. They share a connection with the writes of clients.
	backlogBytes = 1 << 20
)

// carryOut executes the machine's effects in order. It stops if the replica ends.
func (r *indexReplica) carryOut(effects []index.Effect) {
	for len(effects) > 0 && !r.ended.Load() {
		applies := leadingApplies(effects)
		if len(applies) == 0 {
			r.do(effects[0])
			effects = effects[1:]
			continue
		}
		if err := r.apply(applies...); err != nil {
			r.fail(err)
		}
		effects = effects[len(applies):]
	}
}

// maxApplyBatch is the maximum number of entries in one batch of rows.
const maxApplyBatch = 32

// leadingApplies returns the first effects if they can be applied in one batch.
func leadingApplies(effects []index.Effect) (applies []index.Apply) {
	for _, effect := range effects[:min(len(effects), maxApplyBatch)] {
		e, ok := effect.(index.Apply)
		if !ok {
			break
		}
		applies = append(applies, e)
	}
	return applies
}

// do executes any effect but Apply.
func (r *indexReplica) do(effect index.Effect) {
	if level := neededFeature(effect); level > 0 && !r.awaitMark(level) {
		return
	}
	st := r.disk.st
	switch e := effect.(type) {
	case index.PersistEntry:
		r.waiting.assignToken(e.Token)
		write := st.Append
		if r.core.AwaitsLease() {
			write = st.AppendVital
		}
		write(r.countEntry(e.Entry, r.durable(e.Token)), store.Entry(r.key, e.Entry))
	case index.PersistState:
		r.pending[e.Token], r.boot = e.State.Config.Epoch, e.State.Boot
		r.updateConfig(e.State.Config) // it may come from a neighbour, while no map arrives
		c := &e.State.Config
		st.KeepBacklog(r.key, c.Position(r.addr.replica) >= 0 && (len(c.Serving) < int(c.Factor) || len(c.Syncing) > 0))
		st.AppendVital(r.durable(e.Token), store.State(r.key, chain.KindIndex, index.MarshalState(e.State)))
	case index.PersistTruncate:
		st.Append(r.durable(e.Token), store.Truncate(r.key, e.Seq, e.Rev))
	case index.BeginInstall:
		r.node.cfg.Logger.Info("snapshot of a tablet begins", "chain", r.addr.chain, "replica", r.addr.replica.String())
		st.Append(r.durable(e.Token), store.BeginInstall(r.key))
	case index.Send:
		r.send(e.Env)
	case index.Reply:
		if w, ok := e.Answer.(withheld); ok {
			e.Err = r.refusal(chain.RefusedNotReady, w.reason.Error())
		}
		answer, _ := e.Answer.(tablet.Answer) // nil with an error
		r.waiting.answer(e.ID, answer, e.Err)
	case index.Serve:
		r.publish(e)
	case index.ReadPage:
		q := r.pageQuery(e.From)
		q.OmitFrom, q.Boot, q.PreviousBoot = e.OmitFrom, r.boot, r.previousBoot
		r.runInBackground(func() { r.readPage(e.ID, q) })
	case index.ReadEntries:
		r.runInBackground(func() { r.readEntries(e) })
	case index.InstallPage:
		r.installPage(e)
	case index.EndInstall:
		r.disk.begin()
		r.endInstall(e.Applied)
		r.disk.end()
	case index.Report:
		r.node.cfg.Master.Report(e.Report)
	case index.Stop:
		r.fail(r.refusal(chain.RefusedFailed, e.Reason))
	default: // the machine would assume that the effect was executed
		r.fail(r.refusal(chain.RefusedFailed, fmt.Sprintf("unknown effect %T", e)))
	}
}

// durable returns a callback that posts Durable{token} once the store has synced.
func (r *indexReplica) durable(token uint64) func(error) {
	return r.notify(func() any { return index.Durable{Token: token} })
}

// notify returns a callback for the end of store work. It posts the item to the actor, or
// the store's error.
func (a *actor) notify(item func() any) func(error) {
	a.disk.begin()
	return func(err error) {
		a.disk.end()
		if err != nil {
			a.box.Post(storeError{err})
			return
		}
		a.box.Post(item())
	}
}

// apply applies entries to the rows in one batch.
func (r *indexReplica) apply(effects ...index.Apply) error {
	r.disk.begin()
	defer r.disk.end()
	entries := make([]store.Committed, len(effects))
	for i, e := range effects {
		rows, err := tablet.DecodeRows(e.Entry.Body)
		if err != nil {
			return err
		}
		entries[i] = store.Committed{Entry: e.Entry, Rows: rows, After: e.After}
	}
	r.journal.add(entries, r.lease.Load() != nil)
	defer r.journal.wakeActive()
	return r.disk.st.Apply(r.key, entries...)
}

// publish makes the lease visible to readers. A zero Until revokes it.
func (r *indexReplica) publish(s index.Serve) {
	r.notes.recordLease(s, r.node.cfg.Clock.Now().Mono)
	lease := &s
	if s.Until == 0 {
		lease = nil
	}
	if old := r.lease.Swap(lease); old != nil && (lease == nil || lease.Epoch != old.Epoch) {
		r.journal.wakeAll()
	}
}

// pageQuery returns the query for a page. An SSD gains nothing from the order of its log, and would read the gaps in vain.
func (r *indexReplica) pageQuery(from []byte) store.PageQuery {
	urgency, _ := r.Rank()
	q := store.PageQuery{From: from, MaxRows: pageRows, MaxBytes: pageBytes, Urgency: int(urgency), Turn: r.awaitRead}
	m := r.node.Map()
	isSSD := slices.ContainsFunc(m.Stores, func(s chain.Store) bool { return s.ID == r.disk.id && s.Class == chain.ClassSSD })
	if m.Feature >= chain.FeatureDiskOrder && !isSSD {
		q.LogScanAfter = logScanAfter
	}
	return q
}

// readPage reads a snapshot page for a joiner. It runs in the background, because reading
// megabytes from a slow disk takes time.
func (r *indexReplica) readPage(id uint64, q store.PageQuery) {
	var page index.Page
	if r.retryRead(func() (err error) {
		page, err = r.pager.Read(q)
		return err
	}) {
		r.replaceDamaged(&page)
		r.box.Post(index.PageRead{ID: id, Page: page})
	}
}

// readEntries reads entries that a joiner has missed. It runs in the background.
func (r *indexReplica) readEntries(e index.ReadEntries) {
	defer r.awaitRead(backlogBytes)()
	entries, err := r.disk.st.ReadEntries(r.key, e.From, e.To, backlogBytes)
	if err != nil && !r.ended.Load() {
		r.node.cfg.Logger.Warn("backlog lacks entries that a joiner has missed; it copies the whole tablet instead",
			"chain", r.addr.chain, "store", r.disk.id.String(), "entry", e.From, "err", err)
	}
	r.box.Post(index.EntriesRead{ID: e.ID, Entries: entries})
}

func (r *indexReplica) installPage(e index.InstallPage) {
	if err := omitOvertaken(&e); err != nil {
		r.fail(err)
		return
	}
	p := piece{page: e.ID}
	for i := range e.Page.Rows {
		row := &e.Page.Rows[i]
		p.bytes += store.RowSize(row)
		if row.Damage != nil {
			r.newDamage.Store(true) // this replica gets the same damage
			r.sendDamage(row.Damage)
		}
	}
	r.countCopied(p.bytes)
	r.disk.copies.progressed.Store(true) // pages are empty while their source sorts
	r.disk.st.InstallPage(r.key, e.Page, r.beginPiece(p))
}

// omitOvertaken removes the rows that newer entries change. It copies the others, because the source may share them.
func omitOvertaken(e *index.InstallPage) error {
	changed := map[string]bool{}
	for _, entry := range e.Newer {
		rows, err := tablet.DecodeRows(entry.Body)
		if err != nil {
			return err
		}
		for _, put := range rows.Puts {
			changed[string(put.Key)] = true
		}
		for _, key := range rows.Deletes {
			changed[string(key)] = true
		}
	}
	e.Page.Rows = slices.DeleteFunc(slices.Clone(e.Page.Rows), func(row index.Row) bool { return changed[string(row.Key)] })
	return nil
}

// endInstall sets the position of the rows of a snapshot.
func (r *indexReplica) endInstall(applied index.Applied) {
	r.journal.reset(applied.Rev)
	if err := r.disk.st.EndInstall(r.key, applied); err != nil {
		r.fail(err)
	}
}
