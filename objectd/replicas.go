package objectd

import (
	"maps"
	"slices"
	"sync"

	"catena/chain"
)

// replicaSet has the replicas of a node. Its lock is taken after Node.mapMu.
type replicaSet struct {
	*nodeView
	// mu guards running and lost. Invariant: every replica in the map that has not
	// ended, and whose disk works, is attached to the switch.
	mu      sync.RWMutex
	running map[address]replica
	// lost holds the replicas whose data is missing or unusable, with the reason. They
	// are never replaced by empty ones: the chain would treat an empty replica as
	// up to date.
	lost map[address]error
}

// launch attaches a replica to the switch and starts its goroutine. The caller
// holds mapMu.
func (s *replicaSet) launch(r replica) {
	a := r.base()
	s.tickScheduler(a.disk) // a joiner may ask for turns before the disk's first tick
	if !a.ended.Load() {
		s.cfg.Switch.attach(a.addr, a.box)
	}
	s.mu.Lock()
	s.running[a.addr] = r
	s.mu.Unlock()
	a.disk.running.Go(r.run)
	if a.disk.failure() != nil {
		// The disk failed before this replica was in s.running, so diskFailed may
		// have missed it.
		s.retire(a)
	}
}

// retire takes a replica out of service. It receives no more messages, and its
// pending requests are refused.
func (s *replicaSet) retire(a *actor) {
	s.cfg.Switch.detach(a.addr)
	a.box.Close()
}

func (s *replicaSet) lookup(a address) replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.running[a]
}

// runningMember returns a replica of a data chain, or nil if it does not run on this node.
func (s *replicaSet) runningMember(c chain.ChainID, id chain.ReplicaID) *dataReplica {
	r, ok := s.lookup(address{c, id}).(*dataReplica)
	if !ok || r.ended.Load() || r.disk.hasFailed() {
		return nil
	}
	return r
}

func (s *replicaSet) forget(a address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, a)
}

func (s *replicaSet) all() []replica { return s.on(nil) }

// on returns the replicas on a disk, or all replicas if d is nil.
func (s *replicaSet) on(d *disk) []replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]replica, 0, len(s.running))
	for _, r := range s.running {
		if d == nil || r.base().disk == d {
			out = append(out, r)
		}
	}
	return out
}

func (s *replicaSet) markLost(a address, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost[a] == nil {
		s.lost[a] = why
	}
}

// setLost replaces the reason why a replica is lost, or removes it if why is nil.
func (s *replicaSet) setLost(a address, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost[a] = why; why == nil {
		delete(s.lost, a)
	}
}

func (s *replicaSet) lostReason(a address) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.lost[a]
}

func (s *replicaSet) lostAndMap() (map[address]error, *chain.Map) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return maps.Clone(s.lost), s.Map()
}

// deleteLost forgets the lost replicas for which del returns true. It calls del with mu held.
func (s *replicaSet) deleteLost(del func(address) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.lost, func(a address, _ error) bool { return del(a) })
}

// repeatLost reports the lost members of a disk again. Masters on other nodes may have restarted since the last map.
func (s *replicaSet) repeatLost(d *disk) {
	lost, m := s.lostAndMap()
	for a, why := range lost {
		if c := m.Chains[a.chain]; a.replica.Store == d.id && c.Member(a.replica) {
			s.cfg.Master.Report(lostReport(a, c.Epoch, why))
		}
	}
}

// awaitsRefill reports whether a store may have a lost member of a chain. That does not supersede older data on the store. The
// caller holds mu.
func (s *replicaSet) awaitsRefill(c *chain.Config, id chain.StoreID) bool {
	return slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return r.Store == id && s.lost[address{c.Chain, r}] != nil })
}
