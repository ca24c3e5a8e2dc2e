package status

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/master/state"
)

// absence holds the facts about a store that is away. The tables in advice_absent.go turn them into advice.
type absence struct {
	now     time.Time
	cluster *master.Status
	// stores has all stores of the cluster.
	stores []adminapi.Store
	store  *master.StoreStatus
	view   StoreView
	// silentNode is the store's node if that does not respond, and otherwise nil.
	silentNode *master.NodeStatus
	// stuck describes what is down because too few copies work, and whyKeep why an empty directory cannot take the store's
	// place now. otherFiles is the advice about other files on its disk. Each is empty if there is nothing to say.
	stuck, whyKeep, otherFiles string
}

// describe sets the fields of s that tell how long the store has been away.
func (a *absence) describe(s *adminapi.Store) {
	s.AwaySince, s.AwayOrLonger, s.WaitedUntil = ToSecond(a.now.Add(-a.store.Away.For)), a.store.Away.OrLonger, a.waitedUntil()
}

// text returns advice with the variables of absence.variable in it.
func text(s string) func(*absence) string {
	return func(a *absence) string { return os.Expand(s, a.variable) }
}

func (a *absence) variable(name string) string {
	path := cmp.Or(a.view.Path, "its directory")
	switch name {
	case "path":
		return path
	case "folder":
		return filepath.Join(path, datadir.StoreFolder)
	case "id":
		return fmt.Sprintf("%.8s", a.store.ID)
	case "found":
		return fmt.Sprintf("%.8s", a.view.Lost.Found)
	case "replace":
		return replaceCommand(a.store.ID.String())
	case "remove":
		return removeAdvice(a.store.ID.String())
	case "empty":
		return fmt.Sprintf("move everything in %s to another disk, so that it is empty: %s", path, filledAtOnce)
	case "loss":
		return lossAdvice(OnlyChains(a.store))
	case "onlyCopies":
		return strconv.Itoa(a.store.OnlyCopy)
	case "givenUp":
		return strconv.Itoa(a.store.GivenUp - a.store.Kept)
	case "kept":
		return phrase.CountOf(a.store.Kept, "chain")
	case "until":
		return a.waitedUntil().Format(time.RFC3339)
	case "stuck":
		return a.stuck
	case "whyKeep":
		return a.whyKeep
	case "node":
		return fmt.Sprintf("%.8s", a.silentNode.ID)
	case "host":
		return a.silentNode.Host
	case "address":
		return a.silentNode.Address
	case "successor":
		return fmt.Sprintf("%.8s", a.successor().ID)
	}
	return "$" + name
}

// waitedUntil returns the time until which the store's chains wait for it, or zero if they do not.
func (a *absence) waitedUntil() time.Time {
	if a.store.Away.WaitLeft <= 0 || a.isLeaderless() { // only a leader ends the wait
		return time.Time{}
	}
	return ToSecond(a.now.Add(a.store.Away.WaitLeft))
}

// foundAs returns the condition that the start of the node found the directory in a state.
func foundAs(s datadir.State) func(*absence) bool {
	return func(a *absence) bool { return a.view.Lost.State == s }
}

// isComplete reports whether every chain has all its copies without the store.
func (a *absence) isComplete() bool { return a.cluster.BelowFactor == 0 }

// isLeaderless reports whether no master leads, so that no chain can get a new copy.
func (a *absence) isLeaderless() bool { return a.cluster.Leader.IsZero() }

// hasTooFewStores reports whether too few stores remain for the factor or for a code.
func (a *absence) hasTooFewStores() bool { return countUsable(a.stores) < storesNeeded(a.cluster) }

// hasOnlyCopy reports whether the store may have the last copy of a chain, or shards that a coding group needs.
func (a *absence) hasOnlyCopy() bool { return a.store.OnlyCopy > 0 }

// nodeHasOnlyCopy is like hasOnlyCopy for all stores of the node.
func (a *absence) nodeHasOnlyCopy() bool {
	return a.hasOnlyCopy() || slices.ContainsFunc(a.cluster.Stores, func(o master.StoreStatus) bool { return o.Node == a.store.Node && o.OnlyCopy > 0 })
}

// hasRejoined reports whether the silent node has a successor, and the cluster works without the old one.
func (a *absence) hasRejoined() bool {
	return a.successor() != nil && !a.isLeaderless() && a.stuck == ""
}

func (a *absence) isDrained() bool {
	return a.store.Intent == chain.IntentDrain && a.store.Replicas == 0
}

// isUnused reports whether no chain with a problem has had a replica on the store.
func (a *absence) isUnused() bool {
	below := a.cluster.Below
	return len(below) > 0 && !slices.ContainsFunc(below, func(c master.ChainStatus) bool { return c.KnowsStore(a.store.ID) })
}

func (a *absence) hasPositions() bool {
	return slices.ContainsFunc(a.cluster.Below, func(c master.ChainStatus) bool { return c.Config.Kind == chain.KindCoded && c.HasMember(a.store.ID) })
}

// hasDamageElsewhere reports whether stores in use have or had damaged data, which may be intact here.
func (a *absence) hasDamageElsewhere() bool {
	return mostDamaged(a.stores) >= 0 || slices.ContainsFunc(a.stores, func(o adminapi.Store) bool { return o.Space != nil && o.Space.Damaged > 0 })
}

// isDamaged reports whether the store's data could not be opened.
func (a *absence) isDamaged() bool {
	return a.view.Failure.Damaged || a.view.Lost.State == datadir.Damaged
}

// lacksIdentity reports whether only the identity file is known to be damaged.
func (a *absence) lacksIdentity() bool {
	return a.view.Lost.State == datadir.Damaged && !a.view.Lost.OlderCopy
}

// hasOtherStore reports whether the start found another store in the directory.
func (a *absence) hasOtherStore() bool { return !a.view.Lost.Found.IsZero() }

// hasLiveStore reports whether that other store is in use.
func (a *absence) hasLiveStore() bool {
	return a.hasOtherStore() && slices.ContainsFunc(a.cluster.Stores, func(o master.StoreStatus) bool { return o.ID == a.view.Lost.Found && o.Alive })
}

// isLeftByRecovery reports whether a recovery went on without the store's node.
func (a *absence) isLeftByRecovery() bool {
	return a.silentNode != nil && a.silentNode.Trust.Locked && a.store.Reason == state.ReasonGivenUp
}

// hasNewNodeOnHost reports whether a node that is not locked out has the host of silentNode. It need not be alive.
func (a *absence) hasNewNodeOnHost() bool {
	return slices.ContainsFunc(a.cluster.Nodes, func(n master.NodeStatus) bool { return n.Host == a.silentNode.Host && !n.Trust.Locked })
}

// successor returns the live node with the host, the address and the roles of silentNode, or nil.
func (a *absence) successor() *master.NodeStatus {
	old := a.silentNode
	for i := range a.cluster.Nodes {
		if n := &a.cluster.Nodes[i]; n.Alive && n.ID != old.ID && n.Host == old.Host && n.Address == old.Address && n.Roles == old.Roles {
			return n
		}
	}
	return nil
}
