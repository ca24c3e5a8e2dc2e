package codedsim

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/chaintest"
	"catena/chain/data"
	"catena/master/state"
)

// catalog numbers the parts of an exploration's states. It runs the masters and the replicas once for each distinct step.
type catalog struct {
	logs    []*masterLog
	marks   []state.Command
	configs []chain.Config
	// views has the results of Map.Positions.
	views [][]chain.Config
	disks []*disk
	// numbers has the index of each configuration, view, command and disk, by its description.
	numbers map[string]uint16
	// results and steps have the steps of the masters and of the replicas.
	results map[logOp]uint16
	steps   map[diskStep]diskResult
	// err is set if a step has broken an invariant of the masters or of a store.
	err error
}

func newCatalog() *catalog {
	return &catalog{
		marks: make([]state.Command, 1), views: make([][]chain.Config, 1), // 0 means none
		numbers: map[string]uint16{}, results: map[logOp]uint16{}, steps: map[diskStep]diskResult{},
	}
}

// number returns the index of the element with a description. If there is none, it appends v.
func number[T any](c *catalog, all *[]T, v T, description ...any) uint16 {
	key := fmt.Sprintf("%T %+v", v, description)
	if _, ok := c.numbers[key]; !ok {
		c.numbers[key], *all = uint16(len(*all)), append(*all, v)
	}
	return c.numbers[key]
}

// masterLog is a state of the masters with all maps that they have published.
type masterLog struct {
	st   *state.State
	maps []*chain.Map
	// members has all replicas in the order of their creation, and configs the configurations of each position.
	members []address
	configs [maxWidth][]uint16
	// views has what a writer may use, and routes what a reader may.
	views  []uint16
	routes []route
}

// route is a router's map, and a member that it asks for a shard.
type route struct {
	cmap *chain.Map
	to   address
}

func (l *masterLog) newest() *chain.Map { return l.maps[len(l.maps)-1] }

// firstLog adds the log of a group that has started.
func (c *catalog) firstLog(code chain.Code, stores int) *masterLog {
	st, err := newState(code, stores)
	if err != nil {
		c.err, st = err, &state.State{}
	}
	for _, cmd := range state.Started(st, confirmation(func(chain.ChainID) uint8 { return 1 })) {
		c.err = errors.Join(c.err, apply(st, cmd))
	}
	return c.logs[c.addLog(st, &masterLog{})]
}

// confirmation returns the reports of members that are up and have audited the given epochs.
func confirmation(audited func(chain.ChainID) uint8) state.Confirm {
	return state.Confirm{
		Installed: func(id chain.ChainID, _ chain.ReplicaID) chain.Epoch { return chain.Epoch{N: uint64(audited(id))} },
		Down:      func(chain.StoreID) bool { return false },
		Stopped:   func(chain.ChainID, chain.ReplicaID) bool { return false },
	}
}

func (c *catalog) addLog(st *state.State, before *masterLog) uint16 {
	c.err = errors.Join(c.err, st.Check())
	l := &masterLog{st: st, maps: append(slices.Clone(before.maps), st.Map()), members: slices.Clone(before.members)}
	for i, cfg := range positionsOf(l.newest()) {
		l.members = appendNew(l.members, headOf(&cfg))
		l.configs[i] = appendNew(slices.Clone(before.configs[i]), number(c, &c.configs, cfg, cfg))
	}
	for _, m := range l.maps {
		c.addViews(l, m, 0)
		for i := range st.Chains {
			for _, config := range l.configs[i] {
				if cfg := c.configs[config]; !cfg.Epoch.Less(m.Chains[cfg.Chain].Epoch) {
					l.routes = append(l.routes, route{m.WithConfig(cfg), headOf(&cfg)})
				}
			}
		}
	}
	c.logs = append(c.logs, l)
	return uint16(len(c.logs) - 1)
}

func appendNew[T comparable](all []T, v T) []T {
	if slices.Contains(all, v) {
		return all
	}
	return append(all, v)
}

// addViews adds the views of a writer with a map, who may learn newer configurations for the positions from the given one on.
func (c *catalog) addViews(l *masterLog, m *chain.Map, position int) {
	if position < len(m.Chains) {
		for _, config := range l.configs[position] {
			c.addViews(l, m.WithConfig(c.configs[config]), position+1)
		}
	} else if view, ok := m.Positions(group); ok {
		l.views = appendNew(l.views, number(c, &c.views, view, view))
	}
}

// logOp is a step of the masters. The meaning of arg depends on the verb.
type logOp struct {
	verb     verb
	log, arg uint16
	position int
}

func (c *catalog) once(op logOp, run func(*masterLog) uint16) uint16 {
	result, ok := c.results[op]
	if !ok {
		result = run(c.logs[op.log])
		c.results[op] = result
	}
	return result
}

// afterRebuild returns the log after the store of a position has been absent for long. With verbRebuild, the stores of its former
// members are absent too. With verbReturn, one of these members takes over. The log is unchanged if the planner does not do that.
func (c *catalog) afterRebuild(v verb, log uint16, position int) uint16 {
	return c.once(logOp{verb: v, log: log, position: position}, func(l *masterLog) uint16 {
		own := l.st.Chains[position]
		obs := state.Observed{Now: chain.Instant(3600 * chain.Second), Stores: map[chain.StoreID]state.Health{}, Limits: state.DefaultLimits()}
		obs.Estimates = map[chain.ChainID]int64{own.Config.Chain: 1}
		for _, s := range l.st.Stores {
			isUsed := slices.ContainsFunc(l.st.Siblings(own), func(o *state.Chain) bool { return o.HasMember(s.ID) })
			isKnown := slices.ContainsFunc(l.st.Chains, func(o *state.Chain) bool { return o.KnowsStore(s.ID) })
			obs.Stores[s.ID] = state.Health{Alive: isUsed || v == verbRebuild && !isKnown || v == verbReturn && own.KnowsStore(s.ID) && !own.HasMember(s.ID)}
		}
		for _, cmd := range state.Next(l.st, obs) {
			if st, ch := l.st.Clone(), cmd.Change; ch != nil && ch.Kind == state.ChangeRebuild && ch.Chain == own.Config.Chain && apply(st, cmd) == nil {
				return c.addLog(st, l)
			}
		}
		return log
	})
}

// markFor returns the command that the masters plan when a position has audited an epoch, or 0.
func (c *catalog) markFor(log uint16, position int, audited uint8) uint16 {
	return c.once(logOp{verbPlanMark, log, uint16(audited), position}, func(l *masterLog) uint16 {
		cmds := state.Started(l.st, confirmation(func(id chain.ChainID) uint8 {
			if id != group+chain.ChainID(position) {
				return 0
			}
			return audited
		}))
		if len(cmds) == 0 {
			return 0
		}
		return number(c, &c.marks, cmds[0], *cmds[0].Started)
	})
}

func (c *catalog) afterMark(log, mark uint16) uint16 {
	return c.once(logOp{verb: verbCommitMark, log: log, arg: mark}, func(l *masterLog) uint16 {
		st := l.st.Clone()
		if apply(st, c.marks[mark]) != nil || len(st.Map().Pending) == len(l.newest().Pending) {
			return log
		}
		return c.addLog(st, l)
	})
}

// disk is a replica after some operations. A step replays them, because a replica cannot be copied.
type disk struct {
	*member
	history []diskOp
	epoch   chain.Epoch
	// sealed and opened have a bit for each chunk.
	sealed, opened uint8
}

// diskOp is verbLearn with a configuration, or verbOpen or verbSeal with a chunk.
type diskOp struct {
	verb   verb
	config uint16
	chunk  int
	epoch  chain.Epoch
}

type diskStep struct {
	from uint16
	op   diskOp
}

type diskResult struct {
	to uint16
	ok bool
}

// alone is the outside of a member without neighbours.
type alone struct{}

func (alone) send(chain.Envelope)             {}
func (alone) report(chain.Report)             {}
func (alone) onChange(*member, chain.ChunkID) {}

func chunkID(k int) chain.ChunkID { return chain.ChunkID{Blob: chain.BlobID{1}, Ordinal: uint32(k)} }

func (c *catalog) emptyDisk(a address) uint16 {
	i, _ := c.replay(a, nil)
	return i
}

// step returns a disk after an operation, and whether that has succeeded.
func (c *catalog) step(from uint16, op diskOp) (uint16, bool) {
	result, ok := c.steps[diskStep{from, op}]
	if d := c.disks[from]; !ok {
		result.to, result.ok = c.replay(d.address, append(slices.Clone(d.history), op))
		c.steps[diskStep{from, op}] = result
	}
	return result.to, result.ok
}

// replay returns a new member after some operations, and whether the last one has succeeded.
func (c *catalog) replay(a address, history []diskOp) (i uint16, ok bool) {
	w := chaintest.NewWorld(1, chaintest.NewTrace(0))
	d := &disk{member: newMember(w, a, chaintest.DiskOptions{}, alone{}), history: history}
	for _, op := range history {
		id, shard, done := chunkID(op.chunk), []byte{1}, func(err error) { ok = err == nil }
		switch ok = op.verb == verbLearn; op.verb {
		case verbLearn:
			d.step(data.Configure{Config: c.configs[op.config]})
		case verbOpen:
			open(op.epoch, headerOf(id, shard), shard)(d.member, done)
		default:
			seal(id, shard)(d.member, done)
		}
		w.Run(w.Now() + chaintest.Real(ms))
	}
	c.err, d.epoch = errors.Join(c.err, w.Fault()), d.config().Epoch
	for k := range maxChunks {
		if d.store.Bytes(chunkID(k)) != nil {
			d.sealed |= 1 << k
		}
		if _, isOpen := d.core.Acked(chunkID(k)); isOpen {
			d.opened |= 1 << k
		}
	}
	return number(c, &c.disks, d, a, d.config(), d.sealed, d.opened), ok
}
