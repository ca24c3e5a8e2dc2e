package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
	"catena/s3api/cluster"
	"catena/s3api/kms"
)

// Config configures a Memory. Zero fields get the defaults.
type Config struct {
	// Cuts are the owner keys at which tablets start, except for the first one; default one cut
	// in the middle of the bucket IDs. The system tablet is always separate.
	Cuts [][]byte
	// Chains is the number of data chains; default 4.
	Chains int
	// Now is used for all clocks; default time.Now.
	Now func() time.Time
}

// Fate is what happens to one try of a command.
type Fate uint8

// The possible fates.
const (
	Arrives      Fate = iota
	RequestLost       // the request is lost; the sender does not know
	AnswerLost        // the command is executed, but the answer is lost
	Delayed           // like RequestLost, but the request arrives at DeliverLate
	Refused           // a replica refuses the command without executing it
	SplitsBefore      // the tablet is split at the key before the command arrives
)

// Memory implements tablets and data chains in memory. Set its hooks before use. They are called
// without locks held.
type Memory struct {
	// Keys has the named keys of the backend that NewBackend returned.
	Keys *kms.Keyring

	cfg Config
	// Fate decides about each try of a command. Optional.
	Fate func(tablet.Command) Fate
	// OnQuery is called before each query. An error means that the tail is unavailable. Optional.
	OnQuery func(tablet.Query) error

	mu      sync.Mutex
	tablets []*tablettest.Replica // by start
	nextID  chain.TabletID
	late    []tablet.Command
	// commands counts the tries that arrived, by action.
	commands map[string]int
	// inline is the result of InlineWritten.
	inline int

	chunks    chunkStore
	groupDown atomic.Bool
}

var _ cluster.Index = (*Memory)(nil)

// New returns a Memory without data.
func New(cfg Config) *Memory {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Chains == 0 {
		cfg.Chains = 4
	}
	if cfg.Cuts == nil {
		cfg.Cuts = [][]byte{append([]byte{0x80}, make([]byte, 15)...)}
	}
	m := &Memory{cfg: cfg, commands: map[string]int{}}
	system := make([]byte, 16)
	system[15] = 1
	start := []byte{}
	for _, end := range append([][]byte{system}, append(cfg.Cuts, nil)...) {
		m.nextID++
		t := chain.Tablet{ID: m.nextID, Chain: chain.ChainID(m.nextID), Generation: 1, Start: start, End: end}
		m.tablets = append(m.tablets, tablettest.NewReplica(t, cfg.Now().UnixMilli()))
		start = end
	}
	m.chunks.init(cfg.Chains)
	return m
}

// NewBackend returns a backend on a new Memory.
func NewBackend(cfg Config, opts ...func(*cluster.Config)) (*cluster.Cluster, *Memory) {
	m := New(cfg)
	c := cluster.Config{Index: m, Chunks: m, Coder: m, Now: m.cfg.Now, Keys: func() *kms.Keyring { return m.Keys }}
	for _, o := range opts {
		o(&c)
	}
	b, err := cluster.New(c)
	if err != nil {
		panic(err) // an error in the test
	}
	roots := []kms.Root{kms.LocalRoot([32]byte{1})}
	m.Keys = kms.New(kms.Config{Records: b, Roots: func() []kms.Root { return roots }})
	return b, m
}

func (m *Memory) find(owner []byte) int {
	for i := len(m.tablets) - 1; i >= 0; i-- {
		if m.tablets[i].Tablet.Contains(owner) {
			return i
		}
	}
	panic("clustertest: key without a tablet")
}

// Split splits a tablet so that one of the new tablets starts at the owner key.
func (m *Memory) Split(owner []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.split(owner)
}

func (m *Memory) split(owner []byte) {
	i := m.find(owner)
	if bytes.Equal(m.tablets[i].Tablet.Start, owner) {
		return
	}
	m.nextID++
	left, right, err := m.tablets[i].Split(owner, m.nextID)
	if err != nil {
		panic(err)
	}
	m.tablets = append(m.tablets[:i], append([]*tablettest.Replica{left, right}, m.tablets[i+1:]...)...)
}

// Do implements cluster.Index.
func (m *Memory) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	var tries tablet.Attempts
	for ctx.Err() == nil {
		c := tries.Next(cmd)
		fate := Arrives
		if m.Fate != nil {
			fate = m.Fate(c)
		}
		a, err := m.try(owner, c, fate)
		if err != nil {
			tries.Failed(err)
			time.Sleep(time.Millisecond) // as a client backs off
			continue
		}
		if a.Status == tablet.RefusedTablet {
			continue
		}
		if !tries.Final(c, &a) {
			return tablet.Answer{ResponseHeader: a.ResponseHeader, Unused: !tries.Sent}, &chain.Refusal{Kind: chain.RefusedUnknown, Detail: a.Status.String()}
		}
		a.Unused = tries.Unused(cmd, &a)
		return a, nil
	}
	kind := chain.RefusedNotReady
	if tries.Sent || cmd.Repeat {
		kind = chain.RefusedUnknown
	}
	return tablet.Answer{Unused: !tries.Sent}, &chain.Refusal{Kind: kind, Detail: ctx.Err().Error()}
}

func (m *Memory) try(owner []byte, c tablet.Command, fate Fate) (tablet.Answer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := &m.tablets[m.find(owner)].Tablet
	c.Tablet, c.Generation = t.ID, t.Generation
	switch fate {
	case SplitsBefore:
		m.split(owner)
	case RequestLost:
		return tablet.Answer{}, errLost
	case Delayed:
		m.late = append(m.late, c)
		return tablet.Answer{}, errLost
	case Refused:
		return tablet.Answer{}, &chain.Refusal{Kind: chain.RefusedNotReady}
	}
	a, err := m.arrive(owner, c)
	if err == nil && fate == AnswerLost {
		err = errLost
	}
	return a, err
}

var errLost = fmt.Errorf("clustertest: lost")

// arrive executes a command at the tablet that owns the key.
func (m *Memory) arrive(owner []byte, c tablet.Command) (tablet.Answer, error) {
	m.commands[fmt.Sprintf("%T", c.Action)[len("*tablet."):]]++
	wire, err := tablet.DecodeCommand(tablet.EncodeCommand(&c))
	if err != nil {
		return tablet.Answer{}, err
	}
	r := m.tablets[m.find(owner)]
	r.WallMs = m.cfg.Now().UnixMilli()
	v, err := r.Propose(*wire)
	if err := errors.Join(err, r.Commit(r.Last())); err != nil {
		panic(err) // rows in memory cannot be damaged
	}
	if v.Entry != nil {
		m.inline += len(v.Entry.Payload)
	}
	a := v.Answer.(tablet.Answer)
	return tablet.DecodeAnswer(tablet.EncodeAnswer(&a))
}

// DeliverLate delivers the delayed tries and returns their answers.
func (m *Memory) DeliverLate() (answers []tablet.Answer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.late {
		a, err := m.arrive(c.Owner(), c)
		if err != nil {
			panic(err)
		}
		answers = append(answers, a)
	}
	m.late = nil
	return answers
}

// Query implements cluster.Index.
func (m *Memory) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	if m.OnQuery != nil {
		if err := m.OnQuery(q); err != nil {
			return tablet.Result{}, err
		}
	}
	if err := ctx.Err(); err != nil {
		return tablet.Result{}, &chain.Refusal{Kind: chain.RefusedNoLease, Detail: err.Error()}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.tablets[m.find(owner)]
	q.Tablet, q.Generation = r.Tablet.ID, r.Tablet.Generation
	r.WallMs = m.cfg.Now().UnixMilli()
	res, err := r.Query(q)
	if err != nil {
		panic(err)
	}
	return res, nil
}

// Arrived returns how many tries of an action ("PutObject") have arrived.
func (m *Memory) Arrived(action string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.commands[action]
}

// InlineWritten returns the number of bytes of inline bodies in all entries.
func (m *Memory) InlineWritten() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inline
}

// Tablets returns the current tablets, sorted by start.
func (m *Memory) Tablets() (ts []chain.Tablet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.tablets {
		ts = append(ts, r.Tablet)
	}
	return ts
}

// Rows returns the number of rows of a kind in all tablets. The kind is the first byte of their keys.
func (m *Memory) Rows(kind byte) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.tablets {
		if err := r.Rows.Scan([]byte{kind}, []byte{kind + 1}, func(_, _ []byte) bool { n++; return true }); err != nil {
			panic(err)
		}
	}
	return n
}
