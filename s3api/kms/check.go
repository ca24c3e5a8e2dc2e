package kms

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// State summarizes the records. It is zero before the first named key.
type State struct {
	// Root is the id of the cluster's root key. Epoch grows with each Move.
	Root  string
	Epoch int
	Keys  int
	// Pending counts the versions and keys that Rewrap has yet to handle. Lost counts the versions whose root key was given up.
	Pending, Lost int
}

// State describes the records as they were last read. It does not block.
func (r *Keyring) State() State {
	s := r.records.youngerThan(math.MaxInt64)
	if s == nil || len(s.versions) == 0 {
		return State{}
	}
	st := State{Root: s.head.Root, Epoch: s.head.Epoch, Keys: len(s.keys)}
	for _, v := range s.versions {
		if v.Epoch < s.head.LostBefore {
			st.Lost++
		} else if v.Epoch < s.head.Epoch {
			st.Pending++
		}
	}
	for _, k := range s.keys {
		if k.Epoch < s.head.Epoch {
			st.Pending++
		}
	}
	return st
}

// Check reads all records, and tries each root key that they need. ErrUnavailable means that requests
// will fail once the cache has expired. Check also drops expired secrets from memory, so a gateway should call it periodically.
func (r *Keyring) Check(ctx context.Context) error {
	r.boxes.Range(func(id, c any) bool {
		if c.(*cached[box]).youngerThan(r.cfg.CacheTime) == nil {
			r.boxes.Delete(id)
		}
		return true
	})
	// A salvage can change records without changing the head.
	s, err := r.records.reload(ctx, func(ctx context.Context, _ *snapshot) (*snapshot, error) { return load(ctx, r.cfg.Records) })
	if err != nil {
		return err
	}
	return cmp.Or(r.checkRoots(ctx, s), s.checkRecords())
}

func (s *snapshot) checkRecords() error {
	if len(s.undecodable) > 0 {
		return unavailable("cannot decode the record %s", s.undecodable[0])
	}
	for _, k := range s.keys {
		if s.versions[string(k.Current)] == nil {
			return unavailable("the current version of %s in account %s has no record; `catena kms rotate` makes the key accept new objects", k.Name, k.Account)
		}
	}
	return nil
}

func (r *Keyring) checkRoots(ctx context.Context, s *snapshot) error {
	var samples []wrapping // one of each epoch
	if len(s.versions) > 0 {
		samples = append(samples, s.head.wrapping)
	}
	for _, v := range s.versions {
		if v.Epoch >= s.head.LostBefore && !slices.ContainsFunc(samples, func(w wrapping) bool { return w.Epoch == v.Epoch }) {
			samples = append(samples, v.wrapping)
		}
	}
	for _, w := range samples {
		if _, _, err := r.unwrap(ctx, w); err != nil {
			return err
		}
	}
	return nil
}
