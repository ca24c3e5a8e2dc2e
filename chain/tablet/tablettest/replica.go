package tablettest

import (
	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// Replica is the only replica of a tablet, both head and tail. It is not safe for concurrent use.
type Replica struct {
	Tablet  chain.Tablet
	Rows    *Rows
	Applied index.Applied
	Machine *tablet.Machine
	pending []*index.Entry
	// WallMs is the clock of the head and the tail.
	WallMs int64
	// SkewMs and SkewUnknown describe the successor's clock, as in index.Position.
	SkewMs      int64
	SkewUnknown bool
	// Stop is passed to queries as View.Stop.
	Stop func() bool
	// CountRows is passed to the machine at the next Restart.
	CountRows int
	// IsFull and Spare are passed to the machine as in index.Position.
	IsFull  bool
	Spare   int64
	journal tablet.Journal
}

// NewReplica returns an empty tablet.
func NewReplica(t chain.Tablet, wallMs int64) *Replica {
	r := &Replica{Tablet: t, Rows: NewRows(), WallMs: wallMs}
	if err := r.Restart(); err != nil {
		panic(err) // empty rows can't be malformed
	}
	return r
}

// Restart recreates the machine from the rows and the pending entries, like a head that restarts or
// a follower that becomes head.
func (r *Replica) Restart() error {
	r.Machine = tablet.NewMachine(tablet.Config{Tablet: r.Tablet, CountRows: r.CountRows})
	if err := r.Machine.Load(r.Rows, r.Applied); err != nil {
		return err
	}
	r.journal.Reset(r.Applied.Rev)
	for _, e := range r.pending {
		if err := r.Machine.Append(e); err != nil {
			return err
		}
	}
	return nil
}

// Propose evaluates a command. If this creates an entry, the entry is pending.
func (r *Replica) Propose(c tablet.Command) (index.Evaluation, error) {
	g, err := r.Machine.Gather(&c, r.Rows)
	if err != nil {
		return index.Evaluation{}, err
	}
	v := r.Machine.Evaluate(&c, g, index.Position{Seq: r.Last() + 1, WallMs: r.WallMs, SkewMs: r.SkewMs, SkewUnknown: r.SkewUnknown, IsFull: r.IsFull, Spare: r.Spare})
	if v.Entry == nil {
		return v, nil
	}
	return v, r.append(v.Entry)
}

func (r *Replica) append(e *index.Entry) error {
	e.Seq = r.Last() + 1
	if err := r.Machine.Append(e); err != nil {
		return err
	}
	r.pending = append(r.pending, e)
	return nil
}

// Last returns the seq of the last entry, including pending ones.
func (r *Replica) Last() uint64 { return r.Applied.Seq + uint64(len(r.pending)) }

// Commit applies the pending entries up to seq.
func (r *Replica) Commit(seq uint64) error {
	for len(r.pending) > 0 && r.pending[0].Seq <= seq {
		e := r.pending[0]
		rows, err := tablet.DecodeRows(e.Body)
		if err != nil {
			return err
		}
		r.journal.Add(e.Rev, &rows)
		if err := r.Rows.Apply(e.Body, e.Payload); err != nil {
			return err
		}
		r.Applied.Seq, r.Applied.Rev, r.Applied.Time = e.Seq, e.Rev, e.Time
		r.pending = r.pending[1:]
	}
	r.Machine.Commit(seq)
	return nil
}

// Lose discards the pending entries above seq, as in a change of head, and restarts the machine.
func (r *Replica) Lose(seq uint64) error {
	r.Forget(seq)
	return r.Restart()
}

// Forget removes the pending entries above seq from the log. The caller has already called Truncate
// on the machine.
func (r *Replica) Forget(seq uint64) {
	for n := len(r.pending); n > 0 && r.pending[n-1].Seq > seq; n-- {
		r.pending = r.pending[:n-1]
	}
}

// Do evaluates a command and commits everything.
func (r *Replica) Do(c tablet.Command) (tablet.Answer, error) {
	v, err := r.Propose(c)
	if err == nil {
		err = r.Commit(r.Last())
	}
	if err != nil {
		return tablet.Answer{}, err
	}
	return v.Answer.(tablet.Answer), nil
}

// Query answers a query from the committed rows.
func (r *Replica) Query(q tablet.Query) (tablet.Result, error) {
	keys := r.Machine.Range()
	v := tablet.View{Tablet: keys.Tablet, Splitting: keys.Child != nil, Applied: r.Applied, WallMs: r.WallMs, Stop: r.Stop}
	v.WithJournal = func(use func(*tablet.Journal)) { use(&r.journal) }
	return tablet.Run(&q, v, r.Rows)
}
