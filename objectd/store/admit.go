package store

import "catena/chain"

// admit checks a record and marks it as queued in its replica.
func (t *replicaTable) admit(r *Record, maxSize int64) error {
	if err := t.status.usable(); err != nil {
		return err
	}
	if r.size() > maxSize {
		return &Error{Kind: ErrInvalid, Op: "append", Key: r.key, Detail: "record does not fit in a segment"}
	}
	switch c := r.content.(type) {
	case *createRecord:
		return t.admitCreate(r, c.of)
	case *dropQuarantineRecord:
		return nil // the replica may have been dropped
	}
	rep, err := t.find("append", r.key, r.content.chain())
	if err != nil {
		return err
	}
	r.rep = rep
	rep.mu.Lock()
	defer rep.mu.Unlock()
	switch c := r.content.(type) {
	case *entryRecord:
		rep.queued++
	case *truncateRecord:
		if c.beginsInstall() && rep.share.Load() != nil {
			return &Error{Kind: ErrInvalid, Op: "begin install", Key: r.key, Detail: "replica shares its rows"}
		}
	case *removeRecord:
		for _, id := range c.ids {
			rep.removing[id]++
		}
	case *quarantineRecord:
		rep.removing[c.id]++
	case *dropRecord:
		rep.dropped = true
		rep.changed.Broadcast()
	}
	return nil
}

func (t *replicaTable) admitCreate(r *Record, kind chain.Kind) error {
	if kind != chain.KindIndex && kind != chain.KindData {
		return &Error{Kind: ErrInvalid, Op: "create replica", Key: r.key, Detail: kind.String()}
	}
	rep := newReplica(r.key, kind)
	rep.creating = true
	if !t.add(rep) {
		return &Error{Kind: ErrInvalid, Op: "create replica", Key: r.key, Detail: "replica exists"}
	}
	r.rep = rep
	return nil
}

// withdraw reverses admit for a record that will not be written.
func (t *replicaTable) withdraw(r *Record) {
	if r.rep == nil {
		return
	}
	r.rep.mu.Lock()
	defer r.rep.mu.Unlock()
	switch c := r.content.(type) {
	case *entryRecord:
		r.rep.queued--
	case *removeRecord:
		r.rep.unremove(c.ids...)
	case *quarantineRecord:
		r.rep.unremove(c.id)
	case *dropRecord:
		r.rep.dropped = false
	case *createRecord:
		r.rep.dropped = true
		t.remove(r.key)
	}
}

func (r *replica) unremove(ids ...chain.ChunkID) {
	for _, id := range ids {
		if r.removing[id]--; r.removing[id] <= 0 {
			delete(r.removing, id)
		}
	}
}
