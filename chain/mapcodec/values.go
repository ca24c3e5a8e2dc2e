package mapcodec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"catena/chain"
)

type writer struct {
	b []byte
	// stores numbers the stores that were written, from 1. If it is nil, each id is written in full.
	stores map[chain.StoreID]uint64
	// lastKey is the end of the previous tablet, which is usually the start of the next.
	lastKey []byte
}

// reader returns zero values after its first error.
type reader struct {
	b       []byte
	err     error
	stores  []chain.StoreID
	lastKey []byte
}

func (r *reader) fail(err error) { r.b, r.err = nil, cmp.Or(r.err, err) }

func (w *writer) uint(values ...uint64) {
	for _, v := range values {
		w.b = binary.AppendUvarint(w.b, v)
	}
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail(io.ErrUnexpectedEOF)
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads a number of elements, each of which takes at least a byte.
func (r *reader) count() int {
	n := r.uint()
	if n > uint64(len(r.b)) {
		r.fail(io.ErrUnexpectedEOF)
		return 0
	}
	return int(n)
}

func (w *writer) bool(v bool) {
	if v {
		w.uint(1)
	} else {
		w.uint(0)
	}
}

func (r *reader) bool() bool { return r.uint() != 0 }

func (w *writer) bytes(b []byte) {
	w.uint(uint64(len(b)))
	w.b = append(w.b, b...)
}

func (r *reader) bytes() (b []byte) {
	n := r.count()
	b, r.b = append(b, r.b[:n]...), r.b[n:]
	return slices.Clip(b)
}

func writeJSON[V any](w *writer, v V) {
	b, _ := json.Marshal(v) // no type in a map can fail
	w.bytes(b)
}

func readJSON[V any](r *reader) (v V) {
	if err := json.Unmarshal(r.bytes(), &v); err != nil {
		r.fail(err)
	}
	return v
}

func (w *writer) store(id chain.StoreID) {
	n := w.stores[id]
	if w.uint(n); n > 0 {
		return
	}
	if w.b = append(w.b, id[:]...); w.stores != nil {
		w.stores[id] = uint64(len(w.stores) + 1)
	}
}

func (r *reader) store() (id chain.StoreID) {
	switch n := r.uint(); {
	case n > uint64(len(r.stores)):
		r.fail(fmt.Errorf("store number %d of %d", n, len(r.stores)))
	case n > 0:
		id = r.stores[n-1]
	case len(r.b) < len(id):
		r.fail(io.ErrUnexpectedEOF)
	default:
		r.b = r.b[copy(id[:], r.b):]
		r.stores = append(r.stores, id)
	}
	return id
}

func (w *writer) replicas(ids []chain.ReplicaID) {
	w.uint(uint64(len(ids)))
	for _, id := range ids {
		w.store(id.Store)
		w.uint(id.Incarnation)
	}
}

func (r *reader) replicas() []chain.ReplicaID {
	n := r.count()
	if n == 0 {
		return nil
	}
	ids := make([]chain.ReplicaID, n)
	for i := range ids {
		ids[i] = chain.ReplicaID{Store: r.store(), Incarnation: r.uint()}
	}
	return ids
}

func (w *writer) replicasLike(usual, ids []chain.ReplicaID) {
	differs := !slices.Equal(usual, ids)
	if w.bool(differs); differs {
		w.replicas(ids)
	}
}

func (r *reader) replicasLike(usual []chain.ReplicaID) []chain.ReplicaID {
	if r.bool() {
		return r.replicas()
	}
	return usual
}

func (w *writer) epoch(e chain.Epoch) { w.uint(uint64(e.Recovery), e.N) }

func (r *reader) epoch() chain.Epoch { return chain.Epoch{Recovery: uint32(r.uint()), N: r.uint()} }

func (w *writer) config(c chain.Config) {
	w.uint(uint64(c.Chain), uint64(c.Kind), uint64(c.Factor), uint64(c.MinAck))
	w.uint(uint64(c.Shard.Code.K), uint64(c.Shard.Code.M), uint64(c.Shard.Number), c.Shard.Generation)
	w.epoch(c.Epoch)
	w.epoch(c.Prev)
	w.replicas(c.Serving)
	w.replicas(c.Syncing)
	w.replicasLike(c.Serving, c.Settled)
	w.replicasLike(c.Serving, c.Recoverable)
}

func (r *reader) config() chain.Config {
	c := chain.Config{
		Chain: chain.ChainID(r.uint()), Kind: chain.Kind(r.uint()), Factor: uint8(r.uint()), MinAck: uint8(r.uint()),
		Shard: chain.Shard{Code: chain.Code{K: uint8(r.uint()), M: uint8(r.uint())}, Number: uint8(r.uint()), Generation: r.uint()},
		Epoch: r.epoch(), Prev: r.epoch(), Serving: r.replicas(), Syncing: r.replicas(),
	}
	c.Settled, c.Recoverable = r.replicasLike(c.Serving), r.replicasLike(c.Serving)
	return c
}

func (w *writer) tablet(t chain.Tablet) {
	w.uint(uint64(t.ID), uint64(t.Chain), t.Generation)
	differs := !bytes.Equal(t.Start, w.lastKey)
	if w.bool(differs); differs {
		w.bytes(t.Start)
	}
	w.bytes(t.End)
	w.lastKey = t.End
}

func (r *reader) tablet() chain.Tablet {
	t := chain.Tablet{ID: chain.TabletID(r.uint()), Chain: chain.ChainID(r.uint()), Generation: r.uint(), Start: r.lastKey}
	if r.bool() {
		t.Start = r.bytes()
	}
	t.End = r.bytes()
	r.lastKey = t.End
	return t
}
