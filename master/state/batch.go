package state

import (
	"crypto/sha256"
	"encoding/binary"

	"catena/chain"
)

// batch collects the commands of one run of the planner. They are to be applied in order.
//
// Invariant: the op id of a command depends only on the command and on the version of the state.
type batch struct {
	// version and feature are those of the state that the commands are planned for.
	version uint64
	feature uint32
	cmds    []Command
	// changed has the chains for which there is already a command.
	changed map[chain.ChainID]bool
	// raising is set if one of the commands raises the feature level.
	raising bool
}

func newBatch(st *State) *batch { return &batch{version: st.Version, feature: st.Feature} }

func (b *batch) isEmpty() bool { return len(b.cmds) == 0 }

// emit adds a command. Its op id is a digest of the command and of the state's version. If the
// driver plans again before it has the result, it sends the same command again. Once the state
// has changed, the same command gets a new id, so that an earlier refusal does not apply.
func (b *batch) emit(cmd Command) {
	cmd.Op = chain.OpID{1}
	body, err := Encode([]Command{cmd})
	if err != nil {
		return // cannot happen: the planner creates only valid commands
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(body, b.version))
	copy(cmd.Op[:], sum[:])
	b.cmds = append(b.cmds, cmd)
}

// emitFor adds a command about a chain. A run plans at most one for each.
func (b *batch) emitFor(c *Chain, cmd Command) {
	put(&b.changed, c.Config.Chain, true)
	b.emit(cmd)
}

// change adds a change of a chain's present configuration.
func (b *batch) change(c *Chain, ch ChangeChain) {
	ch.Chain, ch.Expect = c.Config.Chain, c.Config.Epoch
	b.emitFor(c, Command{Change: &ch})
}

// changes reports whether there is already a command for a chain.
func (b *batch) changes(c *Chain) bool { return b.changed[c.Config.Chain] }

// changesGroup is like changes, but also counts the commands for the siblings of a position. Each command for a position is
// planned as if the others stayed where they are.
func (b *batch) changesGroup(c *chainView) bool {
	found := b.changes(c.Chain)
	for o := range c.siblings {
		found = found || b.changes(o.Chain)
	}
	return found
}

// raiseFeature reports whether the feature level is high enough. If not, it plans to raise it.
func (b *batch) raiseFeature(level uint32) bool {
	if b.feature >= level {
		return true
	}
	if !b.raising {
		b.raising = true
		b.emit(Command{Feature: &SetFeature{Level: level}})
	}
	return false
}
