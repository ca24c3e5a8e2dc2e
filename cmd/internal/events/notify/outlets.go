package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/target"
)

// namespace is that of targets in the registry. An entry's secret is the whole target, and its public part the redacted one.
const namespace = "target"

// definition is a target, with where it comes from.
type definition struct {
	target.Target
	isFromEnvironment bool
	// problem is why the record cannot be used. The target then has no secrets, and perhaps only its ID.
	problem string
}

// outletSet has the targets that this gateway knows. It is immutable.
type outletSet map[target.ID]*outlet

func (set outletSet) sorted() (list []*outlet) {
	for _, id := range slices.Sorted(maps.Keys(set)) {
		list = append(list, set[id])
	}
	return list
}

func encodeEntry(t target.Target) (*registry.Entry, error) {
	public, err := json.Marshal(t.Redacted())
	if err != nil {
		return nil, err
	}
	secret, err := json.Marshal(t)
	return &registry.Entry{Public: public, Secret: secret}, err
}

func decodeEntry(e *registry.Entry) (d definition) {
	err := e.Err
	if err == nil && json.Unmarshal(e.Secret, &d.Target) != nil {
		err = errors.New("its record is damaged")
	}
	if err != nil {
		_ = json.Unmarshal(e.Public, &d.Target) // whatever is left helps the operator
		d.problem = err.Error() + ": add it again, replacing this one"
	}
	id := target.ID(e.Name)
	d.Name, d.Kind = id.Name(), id.Kind()
	return d
}

func (s *Service) loadDefinitions(ctx context.Context) (map[target.ID]definition, error) {
	all := map[target.ID]definition{}
	if s.cfg.Allowed() {
		entries, err := s.cfg.Registry.List(ctx, namespace)
		if err != nil {
			return nil, fmt.Errorf("read the targets: %w", err)
		}
		for i := range entries {
			d := decodeEntry(&entries[i])
			all[d.ID()] = d
		}
	}
	for _, t := range s.environment {
		all[t.ID()] = definition{Target: t, isFromEnvironment: true}
	}
	return all, nil
}

// loadOutlets keeps the outlets of unchanged targets, and closes the others.
func (s *Service) loadOutlets(ctx context.Context) (outletSet, error) {
	all, err := s.loadDefinitions(ctx)
	if err != nil {
		return nil, err
	}
	old, next := s.outlets.peek(), outletSet{}
	for id, d := range all {
		switch o := old[id]; {
		case o == nil:
			next[id] = s.newOutlet(d, &health{})
		case o.Equal(d.Target) && o.Created.Equal(d.Created) && o.problem == d.problem:
			next[id] = o
		default:
			next[id] = s.newOutlet(d, o.health)
		}
	}
	for id, o := range old {
		if next[id] != o {
			o.close()
		}
	}
	return next, nil
}

// findID returns the ID that NAME or NAME:kind stands for.
func findID(name string, ids []target.ID) (target.ID, error) {
	found := slices.DeleteFunc(slices.Clone(ids), func(id target.ID) bool { return string(id) != name && id.Name() != name })
	slices.Sort(found)
	found = slices.Compact(found)
	switch len(found) {
	case 0:
		return "", fmt.Errorf("%w: %.100q", ErrNotFound, name)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%w: %s", ErrAmbiguous, found)
}

// Lookup returns a target with its secrets. Another gateway may have changed it in the last two seconds.
func (s *Service) Lookup(ctx context.Context, id target.ID) (target.Target, error) {
	o := s.outlets.peek()[id]
	if o == nil {
		set, err := s.outlets.get(ctx, 0)
		if err != nil {
			return target.Target{}, err
		}
		o = set[id]
	}
	switch {
	case o == nil:
		return target.Target{}, fmt.Errorf("%w: %.100q", ErrNotFound, id)
	case o.problem != "":
		return target.Target{}, fmt.Errorf("target %s: %s", id, o.problem)
	}
	t := o.Target
	t.Accounts, t.Options = slices.Clone(t.Accounts), maps.Clone(t.Options)
	return t, nil
}

// Queues returns the targets of kind queue, with the delay of Lookup. They are read-only.
func (s *Service) Queues(ctx context.Context) (list []target.Target, _ error) {
	set, err := s.outlets.get(ctx, cacheTime)
	if err != nil {
		return nil, err
	}
	for _, o := range set.sorted() {
		if o.Kind == target.Queue && o.problem == "" {
			list = append(list, o.Target)
		}
	}
	return list, nil
}

// ARNs returns the ARNs of all targets, in MinIO's spelling.
func (s *Service) ARNs(ctx context.Context) (list []string, _ error) {
	set, err := s.outlets.get(ctx, 0)
	if err != nil {
		return nil, err
	}
	for _, o := range set.sorted() {
		list = append(list, o.MinIOARN(s.cfg.Site.Region))
	}
	return list, nil
}
