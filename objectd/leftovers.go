package objectd

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store"
)

// A store erases only what it has deleted. But it can still keep content that its tablet has released: in a replica that has missed
// deletes, in an orphan, or in the quarantine. Each of these has its own rule for when it may go, because it can be the last copy after a
// loss. So the check for leftovers deletes nothing, and waits for these rules.

// LeftoverCheck asks a disk to wait until it keeps nothing of a bucket that the tablets have released.
type LeftoverCheck struct {
	Bucket chain.BucketID `json:"bucket"`
	// Before limits the check to the chunks with a lower stamp.
	Before int64 `json:"before"`
	// MapVersion is the version of a map from after the releases. An older one may list a replica that has missed them.
	MapVersion uint64 `json:"map_version"`
}

const (
	// A check rests leftoverRestFactor times as long as it has worked. It is repeated after leftoverPause at the earliest.
	leftoverRestFactor = 3
	leftoverPause      = 2 * time.Second
	leftoverPage       = 256
)

var errOldMap = errors.New("the node has no current map yet")

// currentMap returns the newest map, or nil until a leader has confirmed one.
func (n *Node) currentMap() *chain.Map {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	if !n.isCurrent {
		return nil
	}
	return n.Map()
}

// leftoverSearch carries out one LeftoverCheck on one disk.
//
// Invariant: it changes nothing but state, and stores EraseDone only after a whole pass has found nothing.
type leftoverSearch struct {
	*nodeView
	replicas   *replicaSet
	currentMap func() *chain.Map
	disk       *disk
	check      LeftoverCheck
	state      *atomic.Pointer[EraseState]
}

// run repeats the check until it finds nothing, and stores each result in state.
func (s *leftoverSearch) run(ctx context.Context) {
	for {
		began := time.Now()
		found, err := s.findLeftover(ctx)
		if err != nil {
			found = EraseState{Reason: EraseWorking, Detail: err.Error()}
		}
		s.state.Store(&found)
		if found.Reason == EraseDone || s.disk.hasFailed() || !s.pauseUnless(ctx.Done(), max(leftoverPause, time.Since(began))) {
			return
		}
	}
}

// awaitRetry records a failed query, and pauses. It reports whether to repeat the query.
func (s *leftoverSearch) awaitRetry(ctx context.Context, err error) bool {
	s.state.Store(&EraseState{Reason: EraseWorking, Detail: err.Error()})
	return !s.disk.hasFailed() && s.pauseUnless(ctx.Done(), leftoverPause)
}

// findLeftover returns the first leftover of the disk, or EraseDone. It looks at the open chunks, the sealed ones and the quarantine in
// this order, because chunks move that way. A check can take days, so a failed query is repeated for as long as awaitRetry returns true.
func (s *leftoverSearch) findLeftover(ctx context.Context) (EraseState, error) {
	m := s.currentMap()
	if m == nil || m.Version < s.check.MapVersion {
		return EraseState{}, errOldMap
	}
	for _, key := range s.disk.st.Keys(chain.KindIndex) {
		if reason := s.whyNotServing(m, key); reason != EraseDone {
			return EraseState{Reason: reason, Chain: key.Chain}, nil
		}
	}
	for _, key := range s.disk.st.Keys(chain.KindData) {
		for _, h := range s.disk.st.OpenChunks(key) {
			found, err := s.isLeftover(h)
			if found || err != nil {
				return EraseState{Reason: EraseOrphan, Chain: key.Chain}, err
			}
		}
	}
	for _, key := range s.disk.st.Keys(chain.KindData) {
		found, err := s.hasOrphan(ctx, key)
		if err != nil {
			return EraseState{}, err
		}
		if !found {
			continue
		}
		reason := s.whyNotServing(m, key)
		if reason == EraseDone {
			reason = EraseOrphan
		}
		return EraseState{Reason: reason, Chain: key.Chain}, nil
	}
	for {
		state, err := s.findQuarantinedLeftover()
		if err == nil || !s.awaitRetry(ctx, err) {
			return state, err
		}
	}
}

// whyNotServing returns EraseDone for a replica that serves. It has all that its chain has committed.
func (s *leftoverSearch) whyNotServing(m *chain.Map, key store.Key) EraseReason {
	c, id := m.Chains[key.Chain], chain.ReplicaID{Store: s.disk.id, Incarnation: key.Incarnation}
	switch {
	case c.IsSyncing(id):
		return EraseJoining
	case c.Position(id) < 0 || s.replicas.lookup(address{key.Chain, id}) == nil:
		return EraseFormer
	}
	return EraseDone
}

// hasOrphan reports whether a data replica has a chunk that isLeftover selects.
func (s *leftoverSearch) hasOrphan(ctx context.Context, key store.Key) (bool, error) {
	for after, more := (chain.ChunkID{}), true; more; {
		began := time.Now()
		var chunks []data.Chunk
		err := s.disk.use(func() (err error) {
			chunks, more, err = s.disk.st.List(key, after, leftoverPage)
			return err
		})
		if err != nil {
			return false, err
		}
		var found bool
		for i := range chunks {
			found, err = s.isLeftover(chunks[i].Header)
			if found {
				return true, nil
			}
			if err != nil {
				break
			}
			after = chunks[i].Header.ID
		}
		if err != nil {
			if !s.awaitRetry(ctx, err) {
				return false, err
			}
			more = true // it lists the chunk again, which may be gone by now
			continue
		}
		if !s.pauseUnless(ctx.Done(), leftoverRestFactor*time.Since(began)) {
			return false, store.ErrClosed
		}
	}
	return false, nil
}

// isLeftover reports whether a check covers a chunk, and no row refers to it.
func (s *leftoverSearch) isLeftover(h data.Header) (bool, error) {
	if h.Bucket != s.check.Bucket || h.Stamp >= s.check.Before {
		return false, nil
	}
	referenced, err := s.cfg.HasRow(h)
	return err == nil && !referenced, err
}

func (s *leftoverSearch) findQuarantinedLeftover() (EraseState, error) {
	state := EraseState{Reason: EraseDone}
	var askErr error
	_, err := s.disk.eachQuarantined(func(_ chain.StoreID, c store.QuarantinedChunk) bool {
		var found bool
		found, askErr = s.isLeftover(c.Header)
		if found {
			state = EraseState{Reason: EraseQuarantined, Chain: c.Key.Chain, Until: c.Since.Add(s.cfg.QuarantineGrace)}
		}
		return !found && askErr == nil
	})
	return state, errors.Join(err, askErr)
}
