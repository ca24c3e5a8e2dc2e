package replicas

import (
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// Stores has the open stores of a cluster.
type Stores struct {
	m      *chain.Map
	stores map[chain.StoreID]*store.Store
	found  map[address]store.Recovered
}

type address struct {
	store chain.StoreID
	key   store.Key
}

// replica is a serving replica in an open store.
type replica struct {
	id chain.ReplicaID
	*store.Store
	store.Recovered
}

// Open opens the stores in the given directories. m must be the newest map.
func Open(m *chain.Map, dirs ...string) (*Stores, error) {
	s := &Stores{m: m, stores: map[chain.StoreID]*store.Store{}, found: map[address]store.Recovered{}}
	for _, dir := range dirs {
		if err := s.open(dir); err != nil {
			return nil, errors.Join(fmt.Errorf("replicas: open %s: %w", dir, err), s.Close())
		}
	}
	return s, nil
}

func (s *Stores) open(dir string) error {
	fs := vfs.NewOS()
	id, ok, err := store.Identity(fs, dir)
	if err != nil {
		return err
	}
	if !ok {
		return errors.New("no store")
	}
	st, err := store.Open(store.Config{FS: fs, Dir: dir, StoreID: id, DecodeRows: tablet.DecodeRows})
	if err != nil {
		return err
	}
	s.stores[id] = st
	for _, r := range st.Replicas() {
		s.found[address{id, r.Key}] = r
	}
	return nil
}

// Close closes the stores.
func (s *Stores) Close() (err error) {
	for _, st := range s.stores {
		err = errors.Join(err, st.Close())
	}
	return err
}

// serving returns the serving replicas of a chain, from head to tail.
func (s *Stores) serving(id chain.ChainID) (all []replica, err error) {
	for _, r := range s.m.Chains[id].Serving {
		found, ok := s.found[address{r.Store, store.Key{Chain: id, Incarnation: r.Incarnation}}]
		if !ok {
			return nil, fmt.Errorf("%w: no store has replica %s", ErrDiffer, r)
		}
		all = append(all, replica{r, s.stores[r.Store], found})
	}
	return all, nil
}

// applyUpTo applies the entries in the replica's log up to a position.
func (r *replica) applyUpTo(seq uint64) error {
	for _, e := range r.Entries {
		if e.Seq > seq {
			break
		}
		rows, err := tablet.DecodeRows(e.Body)
		if err != nil {
			return err
		}
		after := e.PositionAfter()
		if err := r.Apply(r.Key, store.Committed{Entry: e, Rows: rows, After: after}); err != nil {
			return err
		}
	}
	return nil
}

// query answers a query from the rows of the tail.
func (s *Stores) query(q tablet.Query) (tablet.Result, error) {
	t := s.m.Find(q.Owner())
	q.Tablet, q.Generation = t.ID, t.Generation
	all, err := s.serving(t.Chain)
	if err != nil {
		return tablet.Result{}, err
	}
	tail := all[len(all)-1]
	rd, err := tail.Reader(tail.Key)
	if err != nil {
		return tablet.Result{}, err
	}
	defer rd.Close()
	res, err := tablet.Run(&q, tablet.View{Tablet: *t, Applied: rd.Applied()}, rd)
	if err == nil && res.Status != tablet.StatusOK {
		err = fmt.Errorf("%s at the tail of chain %d, which has applied %+v and the bucket row %+v", res.Status, t.Chain, rd.Applied(), res.Bucket)
	}
	return res, err
}

// Bucket returns the record of a bucket.
func (s *Stores) Bucket(name string) (*tablet.Record, error) {
	res, err := s.query(tablet.Query{Key: tablet.BucketRecordPrefix + name, Ask: tablet.AskRecord{}})
	if err == nil && res.Record == nil {
		err = errors.New("no record")
	}
	if err != nil {
		return nil, fmt.Errorf("replicas: bucket %s: %w", name, err)
	}
	return res.Record, nil
}

// appendExtents appends the extents of all versions in a bucket. The bucket must be in one tablet.
func (s *Stores) appendExtents(extents []tablet.Extent, bucket string) ([]tablet.Extent, error) {
	rec, err := s.Bucket(bucket)
	if err != nil {
		return nil, err
	}
	ask := tablet.AskVersions{Max: 1000}
	for page := (&tablet.VersionsResult{More: true}); page.More; {
		res, err := s.query(tablet.Query{Bucket: rec.ID, BucketGen: rec.Generation, Ask: ask})
		if err != nil {
			return nil, fmt.Errorf("replicas: list %s: %w", bucket, err)
		}
		page = res.Versions
		for _, item := range page.Items {
			if ask.AfterKey, ask.AfterVersion = item.Key, item.VersionID; item.Object.DeleteMarker {
				continue
			}
			version := tablet.AskObject{Bytes: true, Version: item.VersionID}
			res, err := s.query(tablet.Query{Bucket: rec.ID, BucketGen: rec.Generation, Key: item.Key, Ask: version})
			if err != nil {
				return nil, fmt.Errorf("replicas: object %s/%s: %w", bucket, item.Key, err)
			}
			extents = append(extents, res.Object.Extents...)
		}
	}
	return extents, nil
}
