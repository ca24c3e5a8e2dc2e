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

// This file loads the targets from the registry and the environment, and keeps one sender for each.

// namespace is the registry's namespace for targets. An entry's secret is the whole target, and its public part is the target without
// secrets.
const namespace = "target"

// definition is a target, with where it comes from.
type definition struct {
	target.Target
	isFromEnvironment bool
	// problem is why the record cannot be used. The target then has no secrets, and perhaps only its ID.
	problem string
}

// senderSet has a sender for each target that this gateway knows. It is immutable.
type senderSet map[target.ID]*sender

func (set senderSet) sorted() (list []*sender) {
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

// loadSenders keeps the senders of unchanged targets, and closes the others.
func (s *Service) loadSenders(ctx context.Context) (senderSet, error) {
	all, err := s.loadDefinitions(ctx)
	if err != nil {
		return nil, err
	}
	old, next := s.senders.peek(), senderSet{}
	for id, d := range all {
		switch snd := old[id]; {
		case snd == nil:
			next[id] = s.newSender(d, &health{})
		case snd.Equal(d.Target) && snd.Created.Equal(d.Created) && snd.problem == d.problem:
			next[id] = snd
		default:
			next[id] = s.newSender(d, snd.health)
		}
	}
	for id, snd := range old {
		if next[id] != snd {
			snd.close()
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
	snd := s.senders.peek()[id]
	if snd == nil {
		set, err := s.senders.get(ctx, 0)
		if err != nil {
			return target.Target{}, err
		}
		snd = set[id]
	}
	switch {
	case snd == nil:
		return target.Target{}, fmt.Errorf("%w: %.100q", ErrNotFound, id)
	case snd.problem != "":
		return target.Target{}, fmt.Errorf("target %s: %s", id, snd.problem)
	}
	t := snd.Target
	t.Accounts, t.Options = slices.Clone(t.Accounts), maps.Clone(t.Options)
	return t, nil
}

// Queues returns the targets of kind queue. As in Lookup, they may be two seconds old. The caller must not modify them.
func (s *Service) Queues(ctx context.Context) (list []target.Target, _ error) {
	set, err := s.senders.get(ctx, cacheTime)
	if err != nil {
		return nil, err
	}
	for _, snd := range set.sorted() {
		if snd.Kind == target.Queue && snd.problem == "" {
			list = append(list, snd.Target)
		}
	}
	return list, nil
}

// ARNs returns the ARNs of all targets, in MinIO's spelling.
func (s *Service) ARNs(ctx context.Context) (list []string, _ error) {
	set, err := s.senders.get(ctx, 0)
	if err != nil {
		return nil, err
	}
	for _, snd := range set.sorted() {
		list = append(list, snd.MinIOARN(s.cfg.Site.Region))
	}
	return list, nil
}
