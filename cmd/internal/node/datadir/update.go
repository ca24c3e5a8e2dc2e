package datadir

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/objectd/vfs"
)

// Plan returns the plan that Open has carried out, with the stores that were added, replaced and removed since.
func (s *Set) Plan() Plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plan
}

// Record returns a copy of the current record. It never waits for a disk.
func (s *Set) Record() Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Clone()
}

// Dirs returns the DIRs without a write error, in the order of the command line. It never waits for
// a disk.
func (s *Set) Dirs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dirs()
}

func (s *Set) dirs() []string {
	var out []string
	for _, u := range s.plan.Use {
		if _, ok := s.live[u.Store]; ok {
			out = append(out, u.Path)
		}
	}
	return out
}

// Form completes a first start. From then on, the node survives the loss of a DIR, and an empty DIR
// replaces a lost one. The caller must call it after the keys are in every DIR and before it
// creates voters. On a formed node, it does nothing.
func (s *Set) Form() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.Record()
	if next.Formed {
		return nil
	}
	next.Formed = true
	if err := s.write(next); err != nil {
		return err
	}
	if len(s.Dirs()) < len(s.Plan().Use) {
		return errors.New("a directory failed during the first start: replace it, empty the others, and restart")
	}
	return nil
}

// SetFirstAccount makes RecordStart save the id, unless the record has one. An earlier write would mark the node as having served.
func (s *Set) SetFirstAccount(id string) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.firstAccount = id
}

// SetVoters records which stores have a voter, after a change of Raft's own configuration. It
// returns an error if a store is not in the record. On a shared node, it does nothing.
func (s *Set) SetVoters(ids []chain.StoreID) error {
	if len(ids) == 0 {
		return errors.New("identity: no voters")
	}
	return s.update(func(r *Record) error {
		if r.Shared {
			return nil
		}
		for _, id := range ids {
			if _, ok := r.Find(id); !ok {
				return fmt.Errorf("identity: voter %s is not a recorded store", id)
			}
		}
		r.setVoters(ids)
		return nil
	})
}

// ErrNoDirectory is returned if all DIRs or their stores have failed. The record is then unchanged.
var ErrNoDirectory = errors.New("identity: all directories have failed")

// Renew raises the incarnation of a failed store and returns it. The store will return with the new
// incarnation, and the other stores refill it. If no other store is left, the error is ErrNoDirectory
// and the store keeps its incarnation, because nothing could refill it and a new incarnation would
// invalidate the only copy.
func (s *Set) Renew(id chain.StoreID) (uint64, error) {
	if !s.failStore(id) {
		return 0, ErrNoDirectory
	}
	var n uint64
	err := s.update(func(r *Record) error {
		st, ok := r.Find(id)
		if !ok {
			return fmt.Errorf("identity: store %s is not recorded", id)
		}
		st.Incarnation++
		n = st.Incarnation
		return nil
	})
	return n, err
}

// Revive raises the incarnation of a failed store that this process opens again, even if it is the only one. The running
// masters ignore the store otherwise.
func (s *Set) Revive(id chain.StoreID) error {
	err := s.update(func(r *Record) error {
		st, ok := r.Find(id)
		if !ok || !st.InUse() {
			return fmt.Errorf("identity: store %s is not in use", id)
		}
		st.Incarnation++
		return nil
	})
	s.setFailed(id, err != nil)
	return err
}

// failStore records that a store has failed, and reports whether another one is left.
func (s *Set) failStore(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[id] = true
	for other := range s.live {
		if !s.failed[other] {
			return true
		}
	}
	return false
}

// MarkDead excludes the DIR of a failed store from writes, also from one in progress. It never waits for
// a disk.
func (s *Set) MarkDead(id chain.StoreID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.live[id]; ok {
		delete(s.live, id)
		close(s.died[id])
	}
}

// update changes the record in every live DIR. If change has no effect, update writes only if the
// previous change did not reach a majority.
func (s *Set) update(change func(*Record) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	now := s.Record()
	next := now.Clone()
	if err := change(&next); err != nil {
		return err
	}
	if len(s.Dirs()) == 0 {
		return ErrNoDirectory
	}
	if next.Equal(now) && len(s.bases) == 1 {
		return nil
	}
	return s.write(next)
}

// write writes the next generation to the live DIRs. It returns nil if a majority of the *previous*
// voters has it, or every DIR that the witness still lists. Later writes leave out a DIR that failed, but not one that is full or inaccessible. The
// caller must hold writing.
//
// Even if write fails, the record in memory changes: some DIR may have the new one, and a process
// must not write two different records with the same generation. A later start may then use either
// record, so the next one needs a majority of the voters of both.
func (s *Set) write(next Record) error {
	return s.writeExcluding(next, func(chain.StoreID) bool { return true })
}

// writeExcluding is like write, but later writes leave out a DIR that failed only if mayExclude reports true.
func (s *Set) writeExcluding(next Record, mayExclude func(chain.StoreID) bool) error {
	next.Generation++
	next = next.Clone() // readers may have the old stores
	if s.needsNewVoters() {
		s.moveVotersToLive(&next)
	}
	if next.HasServed() { // Written would otherwise claim that, before the stores exist
		for id, g := range s.written {
			st, _ := next.Find(id)
			st.Written = g
		}
	}
	var errs []error
	var have []chain.StoreID
	for _, u := range s.publish(next) {
		err := s.writeLive(u, File{Store: u.Store, Record: next})
		if err == nil {
			have = append(have, u.Store)
			continue
		}
		errs = append(errs, fmt.Errorf("directory %s: %w", u.Path, err))
		if !isFull(err) && !vfs.IsNoDescriptor(err) && !vfs.IsInaccessible(err) && mayExclude(u.Store) {
			s.MarkDead(u.Store)
		}
	}
	for _, id := range have {
		s.written[id] = next.Generation
	}
	if err := s.commit(&next, have); err != nil {
		s.addBase(next.Voters())
		return errors.Join(append([]error{err}, errs...)...) // errs may be empty, since DIRs that failed earlier are not written
	}
	s.bases = [][]chain.StoreID{next.Voters()}
	return nil
}

// commit returns nil if no later start can miss a record that the DIRs in have were given. The caller holds writing.
func (s *Set) commit(next *Record, have []chain.StoreID) error {
	if _, hasWitness := s.Listed(); hasWitness {
		return s.commitByWitness(next, have)
	}
	for _, voters := range s.bases {
		if n := count(voters, have); 2*n <= len(voters) {
			return fmt.Errorf("identity: generation %d was written to only %d of %d %s, but needs a majority", next.Generation, n, len(voters), next.votersName())
		}
	}
	return nil
}

// IsLost reports whether the identity file of a DIR in use is missing or damaged.
func (s *Set) IsLost(u Use) bool {
	return dirfile.IsLost(s.fsOf(u.Store), u.Path, FileName, fileKind())
}

// Restore writes the current record to a DIR again.
func (s *Set) Restore(u Use) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.writeLive(u, File{Store: u.Store, Record: s.Record()})
}

// hangLimit is how long a write to the DIR of a failed store may take. Nobody else notices that its disk
// hangs.
const hangLimit = 15 * time.Second

// errDied is returned for a write to a DIR that was marked dead meanwhile. The DIR may have the new
// record or the old one.
var errDied = errors.New("its store failed during the write")

// writeLive writes the identity of a live DIR. It returns early if the DIR is marked dead, because a write
// to a disk that hangs may never end.
func (s *Set) writeLive(u Use, f File) error {
	done, held := make(chan error, 1), s.fsOf(u.Store)
	go func() { done <- writeWithSpare(held, u.Path, f) }()
	s.mu.Lock()
	died := s.died[u.Store]
	s.mu.Unlock()
	var hangs <-chan time.Time
	if s.hasFailed(u.Store) {
		hangs = time.After(hangLimit)
	}
	select {
	case err := <-done:
		if err == nil {
			s.noteWritten(f)
		}
		return err
	case <-died:
		return errDied
	case <-hangs:
		return fmt.Errorf("no response within %s", hangLimit)
	}
}

func (s *Set) hasFailed(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed[id]
}

// publish makes next the current record in memory, so that readers see it without waiting for
// disks, and returns the DIRs to write.
func (s *Set) publish(next Record) []Use {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record = next
	p := Plan{Record: next}
	for id, path := range s.live {
		p.Use = append(p.Use, Use{Path: path, Store: id, Stale: true})
	}
	slices.SortFunc(p.Use, func(a, b Use) int { return slices.Compare(a.Store[:], b.Store[:]) })
	return writeOrder(p)
}

// Intact returns an error unless the path of a store's DIR still leads to the locked directory.
// Callers must check it before each change of a file by name.
func (s *Set) Intact(id chain.StoreID) error { return s.lockOf(id).intact() }

func (s *Set) lockOf(id chain.StoreID) *lock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locks[id]
}

// addBase adds the voters of a record that did not reach a majority to bases.
func (s *Set) addBase(voters []chain.StoreID) {
	if !slices.ContainsFunc(s.bases[1:], func(b []chain.StoreID) bool { return slices.Equal(b, voters) }) {
		s.bases = append(s.bases, voters)
	}
}

// count returns the number of voters that are in have.
func count(voters, have []chain.StoreID) (n int) {
	for _, id := range voters {
		if slices.Contains(have, id) {
			n++
		}
	}
	return n
}

// closeWait is how long Close waits for the disks.
const closeWait = 5 * time.Second

// Close releases the locks. It leaves a disk that hangs behind: its lock ends with the process.
func (s *Set) Close() {
	s.witness.close()
	s.mu.Lock()
	locks := s.locks
	s.locks = map[chain.StoreID]*lock{}
	s.mu.Unlock()
	released := make(chan struct{}, len(locks))
	for _, l := range locks {
		go func() {
			l.release(false)
			released <- struct{}{}
		}()
	}
	late := time.After(closeWait)
	for range locks {
		select {
		case <-released:
		case <-late:
			return
		}
	}
}

// isFull reports whether err means that the disk is full. The device has not failed then.
func isFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }
