package codedsim

import (
	"fmt"

	"catena/chain"
	"catena/chain/chaintest"
	"catena/chain/data"
)

const ms = chain.Millisecond

// replicaConfig has short timeouts and small pages, so that a short run reaches them.
var replicaConfig = data.Config{
	PageSize: 4, Copies: 2, AbandonAfter: 800 * ms, FinishWithin: 300 * ms, ResendAfter: 20 * ms,
	ReportEvery: 50 * ms, UnreachableAfter: 150 * ms, TickEvery: 10 * ms,
}

// address identifies a replica of a position.
type address struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

func (a address) String() string {
	return fmt.Sprintf("member %d/%d of position %d", chaintest.NodeOf(a.replica), a.replica.Incarnation, a.chain-group)
}

// outside is what a member affects beyond its store.
type outside interface {
	send(chain.Envelope)
	report(chain.Report)
	// onChange is called when a shard has become readable, or is no longer.
	onChange(*member, chain.ChunkID)
}

// member is a replica with its store. It may have left its position.
type member struct {
	address
	w     *chaintest.World
	out   outside
	store *chaintest.ChunkStore
	// core is nil while the member is stopped.
	core *data.Replica
	// waiting has the callers of the requests in progress.
	waiting map[uint64]func(error)
	lastID  uint64
}

func newMember(w *chaintest.World, a address, disk chaintest.DiskOptions, out outside) *member {
	m := &member{address: a, w: w, out: out}
	changed := func(id chain.ChunkID) { out.onChange(m, id) }
	m.store = chaintest.NewChunkStore(w, a.String(), disk, chaintest.ChunkHooks{
		After: m.after, Sealed: func(c data.Chunk, _ []byte) { changed(c.Header.ID) }, Dropped: changed,
	})
	m.start()
	return m
}

// start runs the replica from what is on disk.
func (m *member) start() {
	conf := replicaConfig
	conf.Self, conf.Chain, conf.Recovered.State = m.replica, m.chain, m.store.State()
	var err error
	if m.core, err = data.New(conf); err != nil {
		m.w.Fail("%s does not start: %v", m, err)
	}
	m.waiting = map[uint64]func(error){}
}

func (m *member) crash() {
	m.core = nil
	m.store.Crash()
}

// after delivers an event later, unless the member crashes first.
func (m *member) after(d int64, ev data.Event) {
	core := m.core
	m.w.After(d, func() {
		if m.core == core {
			m.step(ev)
		}
	})
}

func (m *member) step(ev data.Event) {
	if m.core == nil {
		return
	}
	now := int64(m.w.Now())
	m.w.Trace.Note(uint64(now), uint64(m.chain), m.replica.Incarnation)
	for _, effect := range m.core.Step(chain.Now{Mono: chain.Instant(now + 1), WallMs: 1e12 + now/ms}, ev) {
		switch e := effect.(type) {
		case data.Send:
			m.out.send(e.Env)
		case data.Report:
			m.out.report(e.Report)
		case data.Reply:
			if done := m.waiting[e.ID]; done != nil {
				delete(m.waiting, e.ID)
				done(e.Err)
			}
		case data.Stop:
			m.w.Fail("%s stops: %s", m, e.Reason)
		default:
			m.store.Do(effect)
		}
	}
}

// request is a call to a member, which passes its result to done unless it crashes.
type request func(m *member, done func(error))

// ask returns the request for an event.
func ask(newEvent func(id uint64) data.Event) request {
	return func(m *member, done func(error)) {
		m.lastID++
		m.waiting[m.lastID] = done
		m.step(newEvent(m.lastID))
	}
}

// open returns the request that opens a shard and sends its bytes.
func open(e chain.Epoch, h data.Header, shard []byte) request {
	return func(m *member, done func(error)) {
		ask(func(id uint64) data.Event { return data.Open{ID: id, Epoch: e, Header: h} })(m, done)
		ask(func(id uint64) data.Event { return data.Frame{ID: id, Chunk: h.ID, Bytes: shard} })(m, nil) // the seal fails if this does
	}
}

func seal(chunk chain.ChunkID, shard []byte) request {
	return ask(func(id uint64) data.Event { return data.Seal{ID: id, Chunk: chunk, Sums: chaintest.Sums(shard)} })
}

// config returns the newest configuration that a running member knows.
func (m *member) config() chain.Config { return m.core.Status().Config }

func (m *member) isReviewedIn(e chain.Epoch) bool {
	s := m.core.Status()
	return s.IsReviewedIn(e)
}

// read returns a shard. Like a server, a member serves reads in any epoch.
func (m *member) read(id chain.ChunkID) ([]byte, error) {
	if shard := m.store.Bytes(id); shard != nil {
		return shard, nil
	}
	return nil, &chain.Refusal{Kind: chain.RefusedGone, Chain: m.chain, Newest: m.config()}
}
