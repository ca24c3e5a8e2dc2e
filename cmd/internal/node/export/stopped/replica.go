package stopped

import (
	"bytes"
	"cmp"
	"errors"
	"math/big"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// replica is a replica of a tablet, with all entries of its log applied. Some of them may never have been acknowledged.
type replica struct {
	store.ReadOnlyReplica
	dir   *directory
	state index.State
	// keys is the range according to the rows. It is nil if the tablet was never split, and so owns whole buckets.
	keys *chain.Tablet
	// names has the names that its rows know.
	names tablet.BucketHistory
	// buckets has the buckets of which it has rows, and whether it has objects of them.
	buckets map[chain.BucketID]bool
}

func newReplica(d *directory, found store.ReadOnlyReplica) *replica {
	r := &replica{ReadOnlyReplica: found, dir: d, names: tablet.BucketHistory{}, buckets: map[chain.BucketID]bool{}}
	if state, err := index.UnmarshalState(found.State); err == nil { // without a state, it counts as incomplete
		r.state = state
	}
	return r
}

// survey reads the range and the buckets.
func (r *replica) survey() error {
	rd, err := r.dir.Reader(r.Key)
	if err != nil {
		return err
	}
	defer rd.Close()
	keys, err := tablet.ReadRange(rd)
	switch {
	case err != nil:
		return err
	case keys != nil && keys.Child != nil: // it has the child's rows until the child takes them over
		r.keys = new(keys.BeforeSplit(keys.Child))
	case keys != nil:
		r.keys = &keys.Tablet
	}
	kinds := tablet.DividedSpans(nil, nil)
	records := kinds[0]
	err = rd.Scan(nil, records.To, func(row, value []byte) bool {
		r.names.Observe(row, value)
		if owner, _, _ := tablet.RowOwner(row); tablet.IsBucketRow(row) && owner != nil {
			r.buckets[chain.BucketID(owner)] = false
		}
		return true
	})
	for kind := range kinds {
		err = errors.Join(err, r.findObjects(rd, kind))
	}
	return err
}

// findObjects notes the buckets that have versions among the rows of a kind. It reads one row of each bucket.
func (r *replica) findObjects(rd tablet.Reader, kind int) error {
	for from := (chain.BucketID{}); ; {
		var owner []byte
		rows := tablet.DividedSpans(from[:], nil)[kind]
		err := rd.Scan(rows.From, rows.To, func(row, _ []byte) bool {
			owner = tablet.VersionOwner(row)
			return false
		})
		if err != nil || owner == nil {
			return err
		}
		r.buckets[chain.BucketID(owner)] = true
		next := new(big.Int).SetBytes(owner[:len(from)])
		if next.Add(next, big.NewInt(1)).BitLen() > 8*len(from) {
			return nil
		}
		next.FillBytes(from[:])
	}
}

func (r *replica) id() chain.ReplicaID {
	return chain.ReplicaID{Store: r.dir.id, Incarnation: r.Key.Incarnation}
}

func (r *replica) isServing() bool { return r.state.Config.Position(r.id()) >= 0 }

// isComplete reports whether the rows are all that the tablet had at one time.
func (r *replica) isComplete() bool {
	isFilled := !r.state.Installing && r.Last.Seq >= r.state.SnapshotMax
	return isFilled && !r.MayLackRows && r.State != nil && (r.Last.Seq > 0 || r.isServing())
}

// epoch returns an epoch whose members have committed nothing before it that the replica lacks, apart from an unfinished snapshot.
// The last entry alone would prefer a former head, for an entry that the chain has discarded.
func (r *replica) epoch() chain.Epoch {
	if configured := r.state.Config.Epoch; r.Last.Epoch.Less(configured) && (r.isServing() || r.state.Installing) {
		return configured
	}
	return r.Last.Epoch
}

// compareAge orders replicas that have the same keys, the newest first. Keys only move to chains with higher numbers.
func compareAge(a, b *replica) int {
	return cmp.Or(
		cmp.Compare(b.epoch().Recovery, a.epoch().Recovery), cmp.Compare(b.Key.Chain, a.Key.Chain),
		b.epoch().Compare(a.epoch()), cmp.Compare(b.Last.Seq, a.Last.Seq))
}

// restartGap is less than the jump of the revs when a lost tablet starts again, and more than the entries that a disk may miss.
const restartGap = 1 << 36

// wasGivenUpFor reports whether the cluster has gone on with the newer replica after an operator has accepted a loss. r may
// then have writes that the other lacks.
func (r *replica) wasGivenUpFor(newer *replica) bool {
	wasForced := r.Key.Chain == newer.Key.Chain && r.epoch().Less(newer.epoch()) && r.Applied.Rev > newer.Last.Rev
	return r.Last.Seq > 0 && (wasForced || r.epoch().Recovery < newer.epoch().Recovery || r.Last.Rev+restartGap < newer.Last.Rev)
}

// outdates reports whether r proves that writes have followed the last one of base. Entries at the end of a log prove nothing
// against a member of the same or a later epoch, which has all that was acknowledged.
func (r *replica) outdates(base *replica) bool {
	switch {
	case compareAge(r, base) > 0 && r.epoch() != base.epoch():
		return false
	case r.Key.Chain == base.Key.Chain && r.epoch() == base.epoch():
		return r.Applied.Rev > base.Last.Rev || r.state.SnapshotMax > base.Last.Seq || !base.isServing() && r.Last.Rev > base.Last.Rev
	}
	return r.Last.Rev > base.Last.Rev || r.state.SnapshotMax > base.Last.Seq
}

// bounds returns the owner keys at which the replica's range may begin or end.
func (r *replica) bounds() [][]byte {
	if r.keys == nil {
		return [][]byte{r.Start, r.End}
	}
	return [][]byte{r.Start, r.End, r.keys.Start, r.keys.End}
}

// covers reports whether the replica owns a key, provided that its chain has the bucket.
func (r *replica) covers(owner []byte) bool {
	isStored := bytes.Compare(owner, r.Start) >= 0 && (len(r.End) == 0 || bytes.Compare(owner, r.End) < 0)
	return isStored && (r.keys == nil || r.keys.Contains(owner))
}

// query answers a query from the rows between two owner keys. Both may be empty.
func (r *replica) query(q tablet.Query, start, end []byte) (tablet.Result, error) {
	return r.queryThrough(q, start, end, func(rd *store.Reader) tablet.Reader { return rd })
}

// queryThrough is like query, with a wrapper around the rows.
func (r *replica) queryThrough(q tablet.Query, start, end []byte, wrap func(*store.Reader) tablet.Reader) (tablet.Result, error) {
	rd, err := r.dir.Reader(r.Key)
	if err != nil {
		return tablet.Result{}, err
	}
	defer rd.Close()
	q.Tablet, q.Generation = 1, 1
	keys := chain.Tablet{ID: q.Tablet, Generation: q.Generation, Start: start, End: end}
	return tablet.Run(&q, tablet.View{Tablet: keys, Applied: r.Last, AnyBucket: true}, wrap(rd))
}
