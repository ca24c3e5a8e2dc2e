package mapcodec

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"catena/chain"
)

// A collection is a field of the map that grows with the cluster. A change has only the elements that differ.
type collection interface {
	encode(w *writer, base, m *chain.Map)
	// decode sets the field of m. It may change that of base once isCopied is set.
	decode(r *reader, base, m *chain.Map, isCopied *bool)
	clear(m *chain.Map)
	sum(m *chain.Map) uint64
}

type byChain[V any] = map[chain.ChainID]V

// collections is in the order of the encoding. Any change needs a new Format.
var collections = []collection{
	newList(func(m *chain.Map) *[]chain.Node { return &m.Nodes }, writeJSON, readJSON),
	newList(func(m *chain.Map) *[]chain.NodeID { return &m.RemovedNodes }, writeJSON, readJSON),
	newList(func(m *chain.Map) *[]chain.Store { return &m.Stores }, writeJSON, readJSON),
	newList(func(m *chain.Map) *[]chain.Tablet { return &m.Tablets }, (*writer).tablet, (*reader).tablet),
	newTable(func(m *chain.Map) *byChain[chain.Config] { return &m.Chains }, (*writer).config, (*reader).config),
	newTable(func(m *chain.Map) *byChain[bool] { return &m.Started }, (*writer).bool, (*reader).bool),
	newTable(func(m *chain.Map) *byChain[bool] { return &m.Pending }, (*writer).bool, (*reader).bool),
	newTable(func(m *chain.Map) *byChain[[]chain.ReplicaID] { return &m.Discarded }, (*writer).replicas, (*reader).replicas),
	newTable(func(m *chain.Map) *byChain[[]chain.ReplicaID] { return &m.Damaged }, (*writer).replicas, (*reader).replicas),
	newTable(func(m *chain.Map) *byChain[chain.Epoch] { return &m.HandBack }, (*writer).epoch, (*reader).epoch),
	newTable(func(m *chain.Map) *byChain[chain.Tablet] { return &m.Splits }, (*writer).tablet, (*reader).tablet),
	newTable(func(m *chain.Map) *byChain[chain.ForcedStart] { return &m.Forced }, writeJSON, readJSON),
}

// element converts the values of a collection.
type element[V any] struct {
	write func(*writer, V)
	read  func(*reader) V
}

// plain returns an encoding without references to earlier values, so that equal values have equal bytes. It overwrites scratch.
func (e element[V]) plain(scratch *writer, v V) []byte {
	*scratch = writer{b: scratch.b[:0]}
	e.write(scratch, v)
	return scratch.b
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (e element[V]) checksum(scratch *writer, key uint64, v V) uint64 {
	return uint64(crc32.Update(uint32(key), castagnoli, e.plain(scratch, v))) * (2*key + 1)
}

// table is a collection with a value for some chains.
type table[V any] struct {
	element[V]
	of func(*chain.Map) *byChain[V]
}

func newTable[V any](of func(*chain.Map) *byChain[V], write func(*writer, V), read func(*reader) V) collection {
	return table[V]{element[V]{write, read}, of}
}

func (t table[V]) clear(m *chain.Map) { *t.of(m) = nil }

func (t table[V]) sum(m *chain.Map) (sum uint64) {
	var scratch writer
	for id, v := range *t.of(m) {
		sum += t.checksum(&scratch, uint64(id), v)
	}
	return sum
}

func (t table[V]) encode(w *writer, base, m *chain.Map) {
	old, now := *t.of(base), *t.of(m)
	var changed []chain.ChainID
	var a, b writer
	deleted := len(old)
	for id, v := range now {
		was, ok := old[id]
		if ok {
			deleted--
		}
		if !ok || !bytes.Equal(t.plain(&a, was), t.plain(&b, v)) {
			changed = append(changed, id)
		}
	}
	for id := range old {
		if deleted == 0 {
			break
		}
		if _, ok := now[id]; !ok {
			changed, deleted = append(changed, id), deleted-1
		}
	}
	slices.Sort(changed)
	w.uint(uint64(len(changed)))
	var last chain.ChainID
	for _, id := range changed {
		v, exists := now[id]
		w.uint(uint64(id - last))
		if w.bool(exists); exists {
			t.write(w, v)
		}
		last = id
	}
}

func (t table[V]) decode(r *reader, base, m *chain.Map, isCopied *bool) {
	values, n := *t.of(base), r.count()
	if len(values) == 0 {
		values, *isCopied = byChain[V]{}, true
	} else if n > 0 && !*isCopied {
		values, *isCopied = maps.Clone(values), true
	}
	for id := chain.ChainID(0); n > 0 && r.err == nil; n-- {
		if id += chain.ChainID(r.uint()); r.bool() {
			values[id] = t.read(r)
		} else {
			delete(values, id)
		}
	}
	if len(values) == 0 {
		values = nil
	}
	*t.of(m) = values
}

// list is an ordered collection.
type list[V any] struct {
	element[V]
	of func(*chain.Map) *[]V
}

// The instructions that build a list.
const (
	listEnd = iota
	listAdd
	listKeep
)

func newList[V any](of func(*chain.Map) *[]V, write func(*writer, V), read func(*reader) V) collection {
	return list[V]{element[V]{write, read}, of}
}

func (l list[V]) clear(m *chain.Map) { *l.of(m) = nil }

func (l list[V]) sum(m *chain.Map) (sum uint64) {
	var scratch writer
	for i, v := range *l.of(m) {
		sum += l.checksum(&scratch, uint64(i), v)
	}
	return sum
}

func (l list[V]) encode(w *writer, base, m *chain.Map) {
	var scratch writer
	index := map[string]int{}
	for i, v := range *l.of(base) {
		index[string(l.plain(&scratch, v))] = i
	}
	// The instructions so far have consumed base up to done. The run from start to end is kept, but not written yet.
	var done, start, end int
	flush := func() {
		if start < end {
			w.uint(listKeep, uint64(start-done), uint64(end-start))
			done, start = end, end
		}
	}
	for _, v := range *l.of(m) {
		switch i, ok := index[string(l.plain(&scratch, v))]; {
		case !ok || i < end:
			flush()
			w.uint(listAdd)
			l.write(w, v)
		case i == end:
			end++
		default:
			flush()
			start, end = i, i+1
		}
	}
	flush()
	w.uint(listEnd)
}

func (l list[V]) decode(r *reader, base, m *chain.Map, _ *bool) {
	var values []V
	rest := *l.of(base)
	for op := r.uint(); op != listEnd; op = r.uint() {
		switch op {
		case listAdd:
			values = append(values, l.read(r))
		case listKeep:
			skip, keep := r.uint(), r.uint()
			if left := uint64(len(rest)); skip > left || keep > left-skip {
				r.fail(ErrBase)
				return
			}
			values, rest = append(values, rest[skip:skip+keep]...), rest[skip+keep:]
		default:
			r.fail(fmt.Errorf("unknown instruction %d", op))
		}
	}
	*l.of(m) = values
}
