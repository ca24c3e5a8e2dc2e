package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// An operator records an intent, and the masters do the rest. The work therefore outlives the operator's command
// and survives leader changes.
//
// Invariant: a node deletes a store only after the log has removed it. The log removes only a store that has no member and no
// replica of a recoverable set, and never accepts it again.

// SetIntent sets the intent of some stores, or of a node with all its stores. An empty intent cancels a drain or a removal.
type SetIntent struct {
	Stores []chain.StoreID `json:"stores,omitempty"`
	Node   chain.NodeID    `json:"node,omitzero"`
	Intent chain.Intent    `json:"intent,omitempty"`
}

// String describes the command.
func (c *SetIntent) String() string {
	what := "node " + shortID(c.Node)
	if c.Node.IsZero() {
		var ids []string
		for _, id := range c.Stores {
			ids = append(ids, shortID(id))
		}
		what = "store " + strings.Join(ids, ", ")
	}
	switch c.Intent {
	case chain.IntentDrain:
		return "drain " + what
	case chain.IntentRemove:
		return "drain and remove " + what
	}
	return "use " + what + " again"
}

// names reports whether the command applies to a store.
func (c *SetIntent) names(st *State, s *Store) bool {
	return !s.Removed && (slices.Contains(c.Stores, s.ID) || !c.Node.IsZero() && st.OwnerOf(s) == c.Node)
}

// Stays reports whether the store stays in the cluster: it is not replaced, and no operator has asked to drain or remove it.
func (s *Store) Stays() bool { return s.State != chain.StoreReplaced && s.Intent == "" }

// OwnerOf returns the node that has a store, or zero without a network. A store that has been missing since before the
// network was never offered with a node. It belongs to the founder, whose record comes first.
func (st *State) OwnerOf(s *Store) chain.NodeID { return nodeList(st.Nodes).ownerOf(s) }

func (st *State) setIntent(c *SetIntent) error {
	if err := c.check(st.stores(), st.Nodes); err != nil {
		return err
	}
	next := st.Clone()
	if !c.Node.IsZero() {
		next.Nodes[nodeList(next.Nodes).index(c.Node)].Intent = c.Intent
	}
	for i, s := range next.Stores {
		if c.names(st, s) {
			changed := *s
			changed.Intent = c.Intent
			next.Stores[i] = &changed
		}
	}
	next.Undo = nil
	if c.Intent != "" {
		if err := next.checkRemaining(st); err != nil {
			return err
		}
		next.Undo = &Undo{Intent: &SetIntent{Stores: c.Stores, Node: c.Node}}
	}
	*st = *next
	return nil
}

// check returns an error if the command is malformed, or names a store or node that is not in the cluster.
func (c *SetIntent) check(stores storeTable, nodes nodeList) error {
	switch {
	case c.Intent != "" && c.Intent != chain.IntentDrain && c.Intent != chain.IntentRemove:
		return fmt.Errorf("unknown intent %q", c.Intent)
	case c.Node.IsZero() == (len(c.Stores) == 0):
		return errors.New("name either stores or a node")
	case !c.Node.IsZero() && nodes.get(c.Node) == nil:
		return fmt.Errorf("node %s is not in the cluster", shortID(c.Node))
	}
	for _, id := range c.Stores {
		s := stores.get(id)
		if s == nil || s.Removed {
			return fmt.Errorf("disk %s is not in the cluster", shortID(id))
		}
		if n := nodes.get(nodes.ownerOf(s)); n != nil && n.Intent != "" && c.Intent != n.Intent && c.Intent != chain.IntentRemove {
			return fmt.Errorf("disk %s follows its host %s, which is drained or being removed; `catena node drain --cancel %.8s` ends that", shortID(id), n.Host, n.ID)
		}
	}
	return nil
}

// checkRemaining returns an error if too few stores and nodes would remain for the chains or for the masters.
// before is the state without the change.
func (st *State) checkRemaining(before *State) error {
	if n := st.stores().countStaying(); n < int(st.Factor) && st.stores().losesStoreSince(before.stores()) {
		return fmt.Errorf("%d disks would remain, but each file has %d copies; first add a disk or cancel a drain", n, st.Factor)
	}
	if n := st.stores().countStaying(); n < st.storesNeeded() && st.stores().losesStoreSince(before.stores()) {
		return fmt.Errorf("%d disks would remain, but the erasure code needs %d; add a disk first, or change the code with `catena layout apply --without DISK`", n, st.storesNeeded())
	}
	if st.Seats() == 0 {
		return errors.New("no directory for a master would remain; first add a host with the role master")
	}
	return nil
}

// needs reports whether a store has a member of the chain, or a replica of its recoverable set.
func (c *Chain) needs(id chain.StoreID) bool {
	return c.HasMember(id) || slices.ContainsFunc(c.Config.Recoverable, func(r chain.ReplicaID) bool { return r.Store == id })
}

// IsNeeded reports whether any chain has a member or a recoverable replica on a store.
func (st *State) IsNeeded(id chain.StoreID) bool {
	return slices.ContainsFunc(st.Chains, func(c *Chain) bool { return c.needs(id) })
}

func (st *State) removeStore(id chain.StoreID) error {
	s := st.Store(id)
	switch {
	case s == nil || s.Removed || s.Intent != chain.IntentRemove:
		return fmt.Errorf("store %s is not being removed", id)
	case st.IsNeeded(id):
		return fmt.Errorf("a chain still needs store %s", id)
	case st.Losses.KeepsStore(id):
		return fmt.Errorf("store %s may have data that was given up, and that is not released yet", id)
	}
	next := &Store{Store: s.Store, Incarnation: s.Incarnation}
	next.State, next.Removed = chain.StoreReplaced, true
	st.Stores[st.stores().index(id)] = next
	for i, c := range st.Chains {
		if _, was := c.former(id); was {
			st.Chains[i] = c.without(id)
		}
	}
	return nil
}

// without returns a copy of the chain that has no record of former members on a store.
func (c *Chain) without(id chain.StoreID) *Chain {
	n := c.clone()
	n.Former = slices.DeleteFunc(n.Former, func(f Former) bool { return f.Replica.Store == id })
	n.Served = slices.DeleteFunc(n.Served, func(s Served) bool { return s.Replica.Store == id })
	n.Unfilled = slices.DeleteFunc(n.Unfilled, func(r chain.ReplicaID) bool { return r.Store == id })
	return n
}

func (st *State) removeNode(id chain.NodeID) error {
	n := st.Node(id)
	switch {
	case n == nil || n.Intent != chain.IntentRemove:
		return fmt.Errorf("node %s is not being removed", id)
	case !nodeList(st.Nodes).isEmpty(n, st.Stores):
		return fmt.Errorf("node %s still has a store or a voter", id)
	}
	st.Nodes = slices.DeleteFunc(st.Nodes, func(n chain.Node) bool { return n.ID == id })
	st.RemovedNodes = append(st.RemovedNodes, id)
	return nil
}

// Removals returns the commands that remove the stores and nodes that are no longer needed. A store is kept until each chain that
// it has left has all its copies, because it may have the only copy of a chunk. hasVoter reports whether the masters still
// depend on the voter in a store's directory.
func Removals(st *State, by Confirm, hasVoter func(chain.StoreID) bool) []Command {
	if st.Paused {
		return nil
	}
	st = st.indexed()
	out := newBatch(st)
	for _, s := range st.Stores {
		mayNeed := func(c *Chain) bool {
			_, was := c.former(s.ID)
			return c.needs(s.ID) || was && !st.redundancy().hasAllCopies(c, by)
		}
		if s.Intent == chain.IntentRemove && !s.Removed && !hasVoter(s.ID) && !st.Losses.KeepsStore(s.ID) && !slices.ContainsFunc(st.Chains, mayNeed) {
			out.emit(Command{RemoveStore: &s.ID})
		}
	}
	for _, n := range st.Nodes {
		if n.Intent == chain.IntentRemove && nodeList(st.Nodes).isEmpty(&n, st.Stores) {
			out.emit(Command{RemoveNode: &n.ID})
		}
	}
	return out.cmds
}
