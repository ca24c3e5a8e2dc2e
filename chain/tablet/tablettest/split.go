package tablettest

import (
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// Split splits a copy of the tablet at an owner key. All entries must be committed. right contains the keys >= at.
func (r *Replica) Split(at []byte, rightID chain.TabletID) (left, right *Replica, err error) {
	left = &Replica{Tablet: r.Tablet, Rows: r.Rows.Clone(), Applied: r.Applied, WallMs: r.WallMs}
	if err := errors.Join(left.Restart(), left.BeginSplit(at, rightID), left.Commit(left.Last())); err != nil {
		return nil, nil, err
	}
	if right, err = left.Child(); err != nil {
		return nil, nil, err
	}
	return left, right, left.EndSplit()
}

// BeginSplit orders the first entry of a split, and leaves it pending.
func (r *Replica) BeginSplit(at []byte, childID chain.TabletID) error {
	child := r.Tablet.Child(chain.ChainID(childID), at)
	return r.follow(&chain.Map{Tablets: []chain.Tablet{r.Tablet}, Splits: map[chain.ChainID]chain.Tablet{r.Tablet.Chain: child}})
}

// Child returns the child of a pending split, as a replica would create it now.
func (r *Replica) Child() (*Replica, error) {
	keys := r.Machine.Range()
	child := &Replica{Tablet: *keys.Child, Rows: NewRows(), Applied: keys.Since, WallMs: r.WallMs}
	inherited, err := keys.InheritedRows(r.Rows)
	if err != nil {
		return nil, err
	}
	for _, row := range inherited {
		child.Rows.Put(row.Key, row.Value, false)
	}
	for _, key := range r.Rows.ownedBy(keys.Child) {
		v := r.Rows.values[string(key)]
		child.Rows.Put(key, v.value, v.payload)
	}
	return child, child.Restart()
}

// EndSplit commits the last entry of a split, and deletes the child's rows.
func (r *Replica) EndSplit() error {
	keys := r.Machine.Range()
	r.Tablet = keys.Tablet
	err := r.follow(&chain.Map{Tablets: []chain.Tablet{r.Tablet}, Started: map[chain.ChainID]bool{keys.Child.Chain: true}})
	for _, key := range r.Rows.ownedBy(keys.Child) {
		r.Rows.Delete(key)
	}
	return errors.Join(err, r.Commit(r.Last()))
}

func (r *Replica) follow(m *chain.Map) error {
	cmd := r.Machine.Range().NextCommand(m)
	if cmd == nil {
		return errors.New("tablettest: the map needs no new range")
	}
	return r.append(r.Machine.Evaluate(cmd, nil, index.Position{Seq: r.Last() + 1, WallMs: r.WallMs}).Entry)
}

// ownedBy returns the keys of the divided rows in a tablet's range.
func (s *Rows) ownedBy(t *chain.Tablet) (keys [][]byte) {
	for _, span := range tablet.DividedSpans(t.Start, t.End) {
		keys = slices.Concat(keys, s.keys[s.find(span.From):s.find(span.To)])
	}
	return keys
}
