package kms

import (
	"context"
	"slices"
)

// State describes the named keys as one gateway sees them.
type State struct {
	// Root is the id of the cluster's root key. It is empty before the first named key.
	Root string
	Keys int
	// Pending counts the versions and keys that Rewrap has yet to handle. Lost counts the versions whose root key was given up.
	Pending, Lost int
	// Problem is why this gateway cannot use some key once its cache has expired, or nil.
	Problem error
}

// Check reads all records and tries each root key that they need. It fails only if it cannot read them. It also drops
// expired secrets from memory, so a gateway should call it periodically.
func (r *Keyring) Check(ctx context.Context) (State, error) {
	r.boxes.Range(func(id, c any) bool {
		if c.(*cached[box]).youngerThan(r.cfg.CacheTime) == nil {
			r.boxes.Delete(id)
		}
		return true
	})
	// A salvage can change records without changing the head.
	s, err := r.records.reload(ctx, func(ctx context.Context, _ *snapshot) (*snapshot, error) { return load(ctx, r.cfg.Records) })
	if err != nil {
		return State{}, err
	}
	st := State{Keys: len(s.keys), Problem: r.findProblem(ctx, s)}
	for _, v := range s.versions {
		if st.Root = s.head.Root; v.Epoch < s.head.LostBefore {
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
	return st, nil
}

func (r *Keyring) findProblem(ctx context.Context, s *snapshot) error {
	if len(s.undecodable) > 0 {
		return unavailable("cannot decode the record %s", s.undecodable[0])
	}
	for _, k := range s.keys {
		if s.versions[string(k.Current)] == nil {
			return unavailable("the current version of %s in account %s has no record; `catena kms rotate` makes the key accept new objects", k.Name, k.Account)
		}
	}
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
	if own := r.cfg.Roots()[0]; len(samples) == 0 || own.ID() != s.head.Root {
		_, err := wrap(ctx, own, 0, []byte(headName))
		return err
	}
	return nil
}
