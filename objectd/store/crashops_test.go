package store

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
)

// run applies random operations to a store and to the model.
type run struct {
	t   *testing.T
	rng *rand.Rand
	m   *model
	s   *Store
	wg  sync.WaitGroup
	// next is the next number for a chunk or incarnation. Numbers are never reused.
	next int
	// openSegments is the value for the store's Config.
	openSegments int
	// upgradeAt is the first round in which the store may have a catalog.
	upgradeAt int
}

func (r *run) pick(kind chain.Kind) *mreplica {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	var best *mreplica
	n := 0
	for c := chain.ChainID(1); c <= 4; c++ {
		for inc := range uint64(r.next + 1) {
			if p := r.m.replicas[Key{Chain: c, Incarnation: inc}]; p != nil && p.kind == kind {
				if st := p.after(len(p.ops)); st.exists {
					if n++; r.rng.IntN(n) == 0 {
						best = p
					}
				}
			}
		}
	}
	return best
}

func (r *run) state(p *mreplica) mstate {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	return p.after(len(p.ops))
}

func (r *run) append(p *mreplica, o *mop, recs ...Record) {
	r.m.issue(p, o)
	r.s.Append(r.m.ack(r.t, p, &r.wg), recs...)
}

func (r *run) create(kind chain.Kind) {
	r.next++
	k := Key{Chain: chain.ChainID(1 + r.rng.IntN(2)), Incarnation: uint64(r.next)}
	if kind == chain.KindData {
		k.Chain += 2
	}
	p := &mreplica{key: k, kind: kind}
	r.m.mu.Lock()
	r.m.replicas[k] = p
	r.m.mu.Unlock()
	r.append(p, &mop{kind: recCreate}, CreateReplica(k, kind))
}

func (r *run) entry(p *mreplica) {
	st := r.state(p)
	var rows tablet.Rows
	var payload []byte
	key := func() []byte { return fmt.Appendf(nil, "k%02d", r.rng.IntN(12)) }
	for range 1 + r.rng.IntN(3) {
		if r.rng.IntN(3) == 0 {
			rows.Deletes = append(rows.Deletes, key())
		} else {
			rows.Puts = append(rows.Puts, tablet.Put{Key: key(), Value: fmt.Appendf(nil, "v%d", r.rng.IntN(1000))})
		}
	}
	if r.rng.IntN(2) == 0 {
		payload = chunkBytes(r.rng.IntN(1000), 1+r.rng.IntN(20_000)*r.rng.IntN(3))
		rows.Puts = append(rows.Puts, tablet.Put{Key: append([]byte("body-"), key()...), Payload: true})
	}
	epoch := chain.Epoch{N: 1}
	var prev *index.Entry
	if n := len(st.entries); n > 0 {
		prev = st.entries[n-1].entry
		epoch = prev.Epoch
	}
	if r.rng.IntN(8) == 0 {
		epoch = epoch.Next()
	}
	seq := st.last() + 1
	e := &index.Entry{Epoch: epoch, Seq: seq, PrevSeq: seq - 1, Digest: r.rng.Uint64(), Rev: seq, Time: int64(seq) * 3,
		Body: encodeRows(rows), Payload: payload}
	r.append(p, &mop{kind: recEntry, entry: e, rows: rows}, Entry(p.key, e))
}

func (r *run) applySome(p *mreplica) {
	st := r.state(p)
	for range 1 + r.rng.IntN(4) {
		if p.applied < st.base || p.applied >= st.last() {
			return
		}
		o := st.entries[p.applied-st.base]
		r.m.mu.Lock()
		p.applied++
		p.committed = max(p.committed, p.applied)
		r.m.mu.Unlock()
		require.NoError(r.t, applyOne(r.s, p.key, o.entry, after(o.entry), o.rows))
	}
}

func (r *run) truncate(p *mreplica) {
	st := r.state(p)
	from := max(p.applied, p.committed)
	if from < st.base || from >= st.last() {
		return
	}
	seq := from + uint64(r.rng.IntN(int(st.last()-from)))
	r.append(p, &mop{kind: recTruncate, seq: seq, entry: st.entries[0].entry}, Truncate(p.key, seq, seq+1))
}

// install installs a snapshot in a replica. Sometimes it starts again after a part of it.
func (r *run) install(p *mreplica) {
	r.append(p, &mop{kind: recTruncate}, BeginInstall(p.key))
	r.wg.Wait()
	r.m.mu.Lock()
	p.applied, p.committed = 0, 0
	r.m.mu.Unlock()
	for i := range r.rng.IntN(3) {
		o := &mop{kind: recPage, page: map[string]string{}}
		var page index.Page
		for j := range 1 + r.rng.IntN(4) {
			k := fmt.Sprintf("k%02d", i*4+j)
			if r.rng.IntN(3) == 0 {
				b := chunkBytes(j, 1+r.rng.IntN(9000))
				page.Rows = append(page.Rows, index.Row{Key: []byte("body-" + k), Payload: b})
				o.page["body-"+k] = "payload:" + string(b)
			} else {
				page.Rows = append(page.Rows, index.Row{Key: []byte(k), Value: []byte("snap" + k)})
				o.page[k] = "snap" + k
			}
		}
		r.m.issue(p, o)
		r.s.InstallPage(p.key, page, r.m.ack(r.t, p, &r.wg))
		r.wg.Wait()
	}
	if r.rng.IntN(4) == 0 {
		r.append(p, &mop{kind: recTruncate}, BeginInstall(p.key)) // start again
		r.wg.Wait()
	}
	seq := 100 + r.rng.Uint64N(50)
	r.m.mu.Lock()
	p.ops = append(p.ops, &mop{kind: recEndInstall, seq: seq})
	p.applied, p.committed = seq, seq
	r.m.mu.Unlock()
	if err := r.s.EndInstall(p.key, index.Applied{Epoch: chain.Epoch{N: 1}, Seq: seq, Rev: seq}); err != nil {
		r.t.Errorf("end install: %v", err)
		return
	}
	r.m.mu.Lock()
	p.acked++
	r.m.mu.Unlock()
}

func (r *run) chunk(p *mreplica) {
	r.next++
	size := 1 + r.rng.IntN(90_000)
	b := chunkBytes(r.next, size)
	id := chunkID(r.next)
	if quarantined := r.state(p).quarantined; len(quarantined) > 0 && r.rng.IntN(2) == 0 {
		r.wg.Wait() // once the quarantine is durable, the id may be reused
		if old := quarantined[r.rng.IntN(len(quarantined))].id; r.state(p).chunks[old] == nil {
			id = old
		}
	}
	h := data.Header{ID: id, Bucket: chain.BucketID{1}, Key: fmt.Sprint("o", r.next), Stamp: 5, Size: uint32(size)}
	require.NoError(r.t, r.s.Reserve(p.key, h))
	var sums data.Sums
	for off := 0; off < size; {
		if r.rng.IntN(20) == 0 {
			r.s.Release(p.key, h.ID)
			return
		}
		n := min(1+r.rng.IntN(60_000), size-off)
		var err error
		sums, err = r.s.WriteFrame(p.key, h.ID, uint32(off), b[off:off+n], keepFrame)
		require.NoError(r.t, err)
		off += n
	}
	r.m.issue(p, &mop{kind: recSeal, id: h.ID, bytes: b})
	r.s.Seal(p.key, h, sums, r.m.ack(r.t, p, &r.wg))
}

// pickChunks returns the ids of up to n durable chunks.
func (r *run) pickChunks(p *mreplica, n int) (ids []chain.ChunkID) {
	r.wg.Wait()
	st := r.state(p)
	for i := range r.next + 1 {
		if _, ok := st.chunks[chunkID(i)]; ok && r.rng.IntN(3) == 0 && len(ids) < n {
			ids = append(ids, chunkID(i))
		}
	}
	return ids
}

func (r *run) clone(p *mreplica) {
	ids := r.pickChunks(p, 1)
	if len(ids) == 0 {
		return
	}
	st := r.state(p)
	old := st.chunks[ids[0]]
	off := r.rng.IntN(len(old))
	size := 1 + r.rng.IntN(len(old)-off)
	r.next++
	h := data.Header{ID: chunkID(r.next), Key: "clone", Size: uint32(size)}
	r.m.issue(p, &mop{kind: recClone, id: h.ID, bytes: old[off : off+size]})
	require.NoError(r.t, r.s.Clone(p.key, h, ids[0], uint32(off), r.m.ack(r.t, p, &r.wg)))
}

func (r *run) remove(p *mreplica) {
	if ids := r.pickChunks(p, 3); len(ids) > 0 {
		r.append(p, &mop{kind: recRemove, ids: ids}, Remove(p.key, ids))
	}
}

// quarantine quarantines chunks, or drops a quarantined one.
func (r *run) quarantine(p *mreplica) {
	if r.rng.IntN(3) > 0 {
		ids := append(r.pickChunks(p, 2), chunkID(0)) // does not exist
		r.m.issue(p, &mop{kind: recQuarantine, ids: ids})
		r.s.Quarantine(p.key, ids, "why", r.m.ack(r.t, p, &r.wg))
		return
	}
	r.wg.Wait()
	all, err := allQuarantined(r.s)
	require.NoError(r.t, err)
	for _, q := range all {
		if q.Key != p.key {
			continue
		}
		b, err := r.s.ReadQuarantined(q)
		require.NoError(r.t, err)
		r.m.issue(p, &mop{kind: recDropQuarantine, id: q.Header.ID, bytes: b})
		require.NoError(r.t, r.s.DropQuarantined(q))
		r.m.mu.Lock()
		p.acked++
		r.m.mu.Unlock()
		return
	}
}

// scrub runs a few steps of a pass, which continues after a crash. It must find nothing.
func (r *run) scrub() {
	var at Cursor
	if saved := r.s.ScrubState(); saved != nil {
		require.NoError(r.t, json.Unmarshal(saved, &at))
	}
	for range 1 + r.rng.IntN(6) {
		step, err := r.s.Verify(at, func(Key) bool { return true })
		require.NoError(r.t, err)
		require.Zero(r.t, r.s.DamagedReads(), "false alarm at %+v", at)
		if at = step.Cursor; step.Done {
			at = Cursor{}
		}
	}
	state, err := json.Marshal(at)
	require.NoError(r.t, err)
	require.NoError(r.t, r.s.SaveScrubState(state))
}

// repairSegment repairs an intact segment, as a scrub does after a read error.
func (r *run) repairSegment() {
	n := r.rng.Int()
	if all := r.s.segs.Views(0, r.s.segs.Newest(), verifyReads, segment.Free, segment.Record, segment.Chunk); len(all) > 0 {
		g := all[n%len(all)]
		require.NoError(r.t, r.s.RepairSegment(g.FileNum, g.UseNum, true /* hasDamagedRecords */))
	}
}

func (r *run) step() {
	idx, dat := r.pick(chain.KindIndex), r.pick(chain.KindData)
	if idx == nil {
		r.create(chain.KindIndex)
		return
	}
	if dat == nil {
		r.create(chain.KindData)
		return
	}
	switch x := r.rng.IntN(125); {
	case x < 35:
		r.entry(idx)
	case x < 52:
		r.applySome(idx)
	case x < 58:
		p := idx
		if r.rng.IntN(2) == 0 {
			p = dat
		}
		v := fmt.Sprint("state", r.rng.IntN(1000))
		r.append(p, &mop{kind: recState, state: v}, State(p.key, p.kind, []byte(v)))
	case x < 62:
		r.truncate(idx)
	case x < 64:
		r.install(idx)
	case x < 76:
		r.chunk(dat)
	case x < 79:
		r.clone(dat)
	case x < 84:
		r.remove(dat)
	case x < 87:
		r.quarantine(dat)
	case x < 89:
		p := idx
		if r.rng.IntN(2) == 0 {
			p = dat
		}
		r.wg.Wait()
		r.append(p, &mop{kind: recDrop}, DropReplica(p.key, p.kind))
		r.wg.Wait()
	case x < 91:
		r.create(chain.KindIndex)
	case x < 97:
		require.NoError(r.t, r.s.Maintain())
	case x < 105:
		r.scrub()
	case x < 107:
		r.repairSegment()
	case x < 122:
		r.s.catalog.save()
	default:
		r.wg.Wait()
	}
}
