package tablet

import (
	"cmp"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// Config configures a Machine.
type Config struct {
	// Tablet is the range until the log sets one.
	Tablet chain.Tablet
	// MaxOps limits the number of remembered opIDs while the tablet time is ahead of the clock.
	// Beyond it, the time advances by 1 ms per entry. 0 means 1<<20.
	MaxOps int
	// CountRows is the number of rows that one CountUsage adds; default 2000. The tablet's writes wait for them.
	CountRows int
}

// Machine implements index.Machine for a tablet. It holds the overlay of pending rows, the last
// revision and time, and the opID window. Followers maintain it too, because they may become head.
// It must be used only by the replica's goroutine.
//
// Its commands are of type *Command, *SetRange or ExpireOps, its answers of type Answer.
type Machine struct {
	cfg Config
	// committed is the time of the latest committed entry. It may be returned to callers.
	committed int64
	// keys, rev and time are those after the last entry of the log, including pending ones.
	keys *Range
	rev  uint64
	time int64
	// overlay contains the latest pending image of each row. Invariant: it is the combined effect
	// of pending[:overlaid]. Only a head reads it, so updateOverlay adds the other entries when they are needed.
	overlay  map[string]image
	overlaid int
	pending  []pendingEntry
	ops      window
	usage    usageCache
}

// image is the pending state of a row.
type image struct {
	seq     uint64
	value   []byte
	deleted bool
}

// pendingEntry is an entry of the log that is not known to be committed. keys, rev and time are those of
// the Machine before the entry, so that Truncate can restore them.
type pendingEntry struct {
	keys     *Range
	seq, rev uint64
	time     int64
	rows     Rows
	ops      windowChange
}

var _ index.Machine = (*Machine)(nil)

// NewMachine returns a machine without state. Call Load before using it.
func NewMachine(cfg Config) *Machine {
	cfg.MaxOps = cmp.Or(cfg.MaxOps, 1<<20)
	cfg.CountRows = cmp.Or(cfg.CountRows, 2000)
	return &Machine{cfg: cfg, keys: &Range{Tablet: cfg.Tablet}, overlay: map[string]image{}, ops: newWindow()}
}

// Clone returns an independent copy of the machine, for exploring its states.
func (m *Machine) Clone() *Machine {
	c := *m
	c.overlay, c.pending, c.usage = maps.Clone(m.overlay), slices.Clone(m.pending), nil
	c.ops.marks, c.ops.order = maps.Clone(m.ops.marks), slices.Clone(m.ops.order)
	return &c
}

// Load initializes range and opID window from the rows, and revision and time from the applied position.
// Call it after opening a replica, and after installing a snapshot but before the next step. It
// discards pending entries; the replica passes its log to Append again.
func (m *Machine) Load(r Reader, applied index.Applied) error {
	keys, err := ReadRange(r)
	if err != nil {
		return err
	}
	m.keys, m.ops = cmp.Or(keys, &Range{Tablet: m.cfg.Tablet}), newWindow()
	var bad error
	err = r.Scan([]byte{byte(kindOp)}, []byte{byte(kindOp) + 1}, func(key, _ []byte) bool {
		var k rowKey
		if k, bad = parseRowKey(key); bad != nil {
			return false
		}
		m.ops.put(k.id, k.time, 0, &windowChange{})
		return true
	})
	if err == nil {
		err = bad
	}
	m.Reload(applied)
	return err
}

// Reload implements index.Machine. The driver has already called Load.
func (m *Machine) Reload(applied index.Applied) {
	clear(m.overlay)
	m.usage = nil
	m.pending, m.overlaid = nil, 0
	m.rev, m.time, m.committed = applied.Rev, applied.Time, applied.Time
}

// Append implements index.Machine.
func (m *Machine) Append(e *index.Entry) error {
	rows, err := DecodeRows(e.Body)
	if err != nil {
		return err
	}
	p := pendingEntry{keys: m.keys, seq: e.Seq, rev: m.rev, time: m.time, rows: rows}
	for i := range rows.Puts {
		switch put := &rows.Puts[i]; rowKind(put.Key[0]) {
		case kindOp:
			k, _ := parseRowKey(put.Key)
			m.ops.put(k.id, k.time, e.Seq, &p.ops)
		case kindRange:
			if m.keys, err = decRange(put.Value); err != nil {
				return err
			}
		}
	}
	for _, d := range rows.Deletes {
		if rowKind(d[0]) == kindOp {
			k, _ := parseRowKey(d)
			m.ops.drop(k.id, k.time, &p.ops)
		}
	}
	m.rev, m.time = max(m.rev, e.Rev), max(m.time, e.Time)
	m.pending = append(m.pending, p)
	return nil
}

// updateOverlay adds the rows of all pending entries to the overlay.
func (m *Machine) updateOverlay() {
	for ; m.overlaid < len(m.pending); m.overlaid++ {
		p := &m.pending[m.overlaid]
		for i := range p.rows.Puts {
			put := &p.rows.Puts[i]
			m.overlay[string(put.Key)] = image{seq: p.seq, value: put.Value}
		}
		for _, d := range p.rows.Deletes {
			m.overlay[string(d)] = image{seq: p.seq, deleted: true}
		}
	}
}

// Commit implements index.Machine.
func (m *Machine) Commit(seq uint64) {
	n := 0
	for ; n < len(m.pending) && m.pending[n].seq <= seq; n++ {
		p := &m.pending[n]
		if n < m.overlaid {
			m.removeFromOverlay(p)
		}
		m.ops.commit(&p.ops)
		m.usage.commit(&p.rows)
		p.rows = Rows{}
		m.committed = m.time
		if n+1 < len(m.pending) {
			m.committed = m.pending[n+1].time
		}
	}
	m.pending, m.overlaid = m.pending[n:], max(m.overlaid-n, 0)
	if len(m.pending) == 0 {
		m.pending = nil
	}
}

// removeFromOverlay removes the images of an entry's rows, unless a later entry wrote them.
func (m *Machine) removeFromOverlay(p *pendingEntry) {
	remove := func(key []byte) {
		if im, ok := m.overlay[string(key)]; ok && im.seq <= p.seq {
			delete(m.overlay, string(key))
		}
	}
	for i := range p.rows.Puts {
		remove(p.rows.Puts[i].Key)
	}
	for _, d := range p.rows.Deletes {
		remove(d)
	}
}

// Truncate implements index.Machine.
func (m *Machine) Truncate(seq uint64) {
	for n := len(m.pending); n > 0 && m.pending[n-1].seq > seq; n-- {
		p := &m.pending[n-1]
		m.ops.undo(&p.ops)
		m.keys, m.rev, m.time = p.keys, p.rev, p.time
		m.pending = m.pending[:n-1]
	}
	clear(m.overlay)
	m.overlaid = 0
}

// lastPending returns the seq of the latest pending entry, or 0 if there is none.
func (m *Machine) lastPending() uint64 {
	if n := len(m.pending); n > 0 {
		return m.pending[n-1].seq
	}
	return 0
}

// Pending returns the number of entries that are not known to be committed.
func (m *Machine) Pending() int { return len(m.pending) }
