package iam

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// usePrecision is how much the stored last use of a key may lag. Requests therefore cause at most one write an hour for each key.
const usePrecision = time.Hour

// usedKey is a key of a person's user, or any of its sign-ins if key is empty.
type usedKey struct{ user, key string }

// uses has a flag for each key of a person that this gateway has seen. A request only sets it, so it costs neither a lock nor a write.
type uses struct {
	mu    sync.Mutex
	flags map[usedKey]*atomic.Bool
}

func (u *uses) flag(k usedKey) *atomic.Bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.flags == nil {
		u.flags = map[usedKey]*atomic.Bool{}
	}
	if u.flags[k] == nil {
		u.flags[k] = new(atomic.Bool)
	}
	return u.flags[k]
}

// take clears all flags. It returns the keys whose flag was set and whose stored use is outdated, by user. It forgets deleted keys.
func (u *uses) take(s *Snapshot, now time.Time) map[string][]string {
	u.mu.Lock()
	defer u.mu.Unlock()
	due := map[string][]string{}
	for k, flag := range u.flags {
		user := s.ByID(k.user)
		switch wasUsed := flag.Swap(false); {
		case user == nil || user.Person == nil || k.key != "" && user.KeyIndex(k.key) < 0:
			delete(u.flags, k)
		case wasUsed && now.Sub(user.Person.Used[k.key]) >= usePrecision:
			due[k.user] = append(due[k.user], k.key)
		}
	}
	return due
}

// SaveUses stores which keys of people this gateway has served since the last call. A read-only site stores nothing.
func (d *Directory) SaveUses(ctx context.Context) error {
	s, now := d.state.Load().snapshot, d.cfg.Now().UTC().Truncate(time.Second)
	due := d.uses.take(s, now)
	return d.UpdatePeople(ctx, slices.Collect(maps.Keys(due)), func(tx *Tx, id string) error {
		return tx.ChangePerson(id, func(p *Person) {
			for _, key := range due[id] {
				p.Used[key] = now
			}
		})
	})
}

// UpdatePeople calls change for each id, in as few transactions as their size allows. An error of change affects only that id, and
// the first one is returned. At a read-only site it does nothing, because the records belong to the other one.
func (d *Directory) UpdatePeople(ctx context.Context, ids []string, change func(tx *Tx, id string) error) (failure error) {
	for len(ids) > 0 {
		var done int
		err := d.Update(ctx, nil, func(tx *Tx) error {
			if tx.Site().CheckWrite() != nil {
				done = len(ids)
				return nil
			}
			for done = 0; done < len(ids) && tx.hasRoomForRecord(); done++ {
				if err := change(tx, ids[done]); failure == nil {
					failure = err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		ids = ids[done:]
	}
	return failure
}
