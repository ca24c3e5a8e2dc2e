package master

import (
	"errors"
	"fmt"
	"io/fs"

	"catena/chain"
	"catena/master/internal/observer"
	"catena/master/state"
)

// StoreInfo is what a store reports while it is alive.
type StoreInfo struct {
	// Incarnation is the store's incarnation. A store that failed must return with a
	// higher one.
	Incarnation uint64
	// Full reports whether the store has reached its soft limit. It then gets no new replicas.
	// Free is the space that is left until then.
	Full bool
	Free int64
	// Used is the approximate size of the store's data on disk.
	Used int64
	// Device is state.Health.Device.
	Device string `json:",omitempty"`
	// HadDamage reports whether a read has ever found damaged data on the store.
	HadDamage bool
	// Failing reports whether the disk has damaged a copy that a repair had just written.
	Failing bool `json:",omitempty"`
	// LogRunsOut reports whether the store's log is about to wait for space.
	LogRunsOut bool `json:",omitempty"`
	// Replicas lists the running replicas with the newest epoch that each has persisted.
	// A replica that is not in the list counts as unconfirmed. nil leaves the last list.
	Replicas []ReplicaInfo
	// Sizes has the space that the replica of each chain takes, also if it has left the chain. It is
	// nil while the space of removed replicas is not free yet, and until it was measured.
	Sizes map[chain.ChainID]int64
}

// ReplicaInfo describes a running replica that knows what it lacks.
type ReplicaInfo struct {
	Chain       chain.ChainID
	Incarnation uint64
	Epoch       chain.Epoch
	// LacksChunks is set if the replica does without chunks that no member could read, or if its chain may have missing ones.
	LacksChunks bool
	// Tablet is nil for a data chain, and until the replica has measured its tablet.
	Tablet *chain.TabletStats `json:",omitempty"`
}

// Report records a replica's report.
func (s *Server) Report(r chain.Report) {
	s.met.report(r.Kind).Inc()
	s.obs.Report(r)
}

// StoreAlive reports that a store is alive. Call it when the store has been opened, and when
// its replicas change or persist an epoch.
func (s *Server) StoreAlive(id chain.StoreID, info StoreInfo) {
	var replicas []observer.Replica
	if info.Replicas != nil {
		replicas = make([]observer.Replica, len(info.Replicas))
	}
	for i, r := range info.Replicas {
		replicas[i] = observer.Replica(r)
	}
	isFull := info.Full || info.Free < 0 // a store reports Full a second after it was opened
	h := state.Health{Incarnation: info.Incarnation, Full: isFull, Free: info.Free, Used: info.Used, HadDamage: info.HadDamage, Failing: info.Failing}
	h.LogRunsOut, h.Device = info.LogRunsOut, info.Device
	s.obs.Alive(id, h, info.Sizes, replicas)
}

// StoreDamaged reports that a store is down until its damaged data is repaired. The
// disk works, so the voter in the same directory stays: its log has its own checksums, and a start may
// need its vote.
func (s *Server) StoreDamaged(id chain.StoreID, err error) {
	s.obs.Lose(id, true, firstLine(err.Error()))
}

// StoreFailed reports that a store had an I/O error and cannot be used again in this
// process. It also kills the voter in the same directory, if the others can go on without it, or if the directory
// is gone: the next start will not find the voter.
func (s *Server) StoreFailed(id chain.StoreID, err error) {
	reason := "I/O error"
	if err != nil {
		reason = firstLine(err.Error())
	}
	s.obs.Lose(id, true, reason)
	v, _ := s.local.get(id)
	if v != nil && (errors.Is(err, fs.ErrNotExist) || s.canGoOn(v, func(o *voter) bool { return o != v })) {
		v.log.Kill(fmt.Errorf("its store failed: %s", reason))
	}
}

// StoreMissing reports that a store's directory is missing or cannot be used in this run.
// The store may return with its data.
func (s *Server) StoreMissing(id chain.StoreID, reason string) { s.obs.Missing(id, firstLine(reason)) }

// StoreWaits reports that a store acknowledges no writes, because its log waits for disk space. Its tablets can still serve reads.
func (s *Server) StoreWaits(id chain.StoreID, reason string) {
	s.obs.WaitForSpace(id, firstLine(reason))
}

// Offer reports a store of this process. A new one joins the cluster. It takes the place of the
// store replaces, or is added as another one if replaces is zero. A known one gets the failure
// domain in n, because its directory or host may have changed since the last start.
func (s *Server) Offer(n state.NewStore, replaces chain.StoreID) { s.obs.Offer(n, replaces) }
