package replicate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/replicate/local"
	"catena/s3api/cluster"
)

// This file tracks the versions that this site cannot read, so that they can be repaired from another site.
//
// Scrubs and failed reads report only keys. So each reported key is checked: its versions are read to find the damaged ones. A
// source then fetches their bytes from a target (repair.go). A site that receives copies instead names the keys to its source,
// which sends the bytes.

const (
	// maxDamagedKeys bounds the memory. Further keys get their turn once others are repaired.
	maxDamagedKeys = 10_000
	// maxNamedKeys bounds the keys that a replica names to its source at once.
	maxNamedKeys = 100
	// recheckRatio limits the share of time that goes into checking a key again: it waits this multiple of the time that the last
	// check took.
	recheckRatio    = 50
	parallelRepairs = 4
)

// damagedKey is the result of the last check of a key.
type damagedKey struct {
	// ids has the damaged versions, and may be empty. recheckAt is when the key is due again.
	ids       []string
	recheckAt time.Time
	// wasDamaged is set once a check has found damage.
	wasDamaged bool
	// repairs counts the parts that another site has sent for the key.
	repairs int
	// failure is the error of the last attempt to fetch the versions, or nil. The next attempt is due at fetchAt, after a backoff of
	// pause.
	failure error
	fetchAt time.Time
	pause   time.Duration
}

// damageTable is what this gateway knows about damage.
type damageTable struct {
	mu   sync.Mutex
	keys map[cluster.ObjectName]damagedKey
	// askedAt is when another site has last called DamagedKeys.
	askedAt time.Time
}

func (t *damageTable) locked(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

func (t *damageTable) repairsOf(name cluster.ObjectName) (n int) {
	t.locked(func() { n = t.keys[name].repairs })
	return n
}

// put records the result of a check, unless the key was repaired meanwhile. The result might then name a sound version, and the
// repair has already made the key due again.
func (t *damageTable) put(name cluster.ObjectName, k damagedKey) {
	t.locked(func() {
		last, exists := t.keys[name]
		if last.repairs > k.repairs {
			return
		}
		if exists || len(t.keys) < maxDamagedKeys {
			t.keys[name] = k
		}
	})
}

// DamagedKeys returns some keys of a bucket that have damaged versions, for the site that copies to this bucket. A site without
// replications of its own looks for damage only while such calls arrive.
func (s *Service) DamagedKeys(bucket string) (keys []string) {
	s.damage.locked(func() {
		s.damage.askedAt = time.Now()
		for name, k := range s.damage.keys {
			if name.Bucket == bucket && len(k.ids) > 0 && len(keys) < maxNamedKeys {
				keys = append(keys, name.Key)
			}
		}
	})
	return keys
}

// IsDamaged reports whether the last check has found a version damaged.
func (s *Service) IsDamaged(name cluster.ObjectName, id string) (is bool) {
	s.damage.locked(func() { is = slices.Contains(s.damage.keys[name].ids, id) })
	return is
}

// ForgetDamage records that a part of a version has been repaired. Its key is checked again, since other parts may be damaged too.
func (s *Service) ForgetDamage(name cluster.ObjectName, id string) {
	s.damage.locked(func() {
		if k, exists := s.damage.keys[name]; exists {
			ids := slices.DeleteFunc(slices.Clone(k.ids), func(other string) bool { return other == id })
			s.damage.keys[name] = damagedKey{ids: ids, wasDamaged: true, repairs: k.repairs + 1}
		}
	})
}

// checkDamage checks the keys that were reported or are due again, and repairs what it can.
func (s *Service) checkDamage(ctx context.Context) {
	isAsked := false
	s.damage.locked(func() { isAsked = time.Since(s.damage.askedAt) < 6*s.timeout() })
	if s.cfg.SuspectedDamage == nil || !isAsked && len(s.view.Load().byBucket) == 0 {
		return
	}
	suspects, due := s.cfg.SuspectedDamage(ctx), map[cluster.ObjectName]damagedKey{}
	for _, name := range suspects {
		due[name] = damagedKey{}
	}
	s.damage.locked(func() {
		maps.DeleteFunc(s.damage.keys, func(name cluster.ObjectName, k damagedKey) bool {
			isOver := len(k.ids) == 0 && !k.recheckAt.IsZero() && time.Now().After(k.recheckAt)
			if isOver && k.wasDamaged { // reads may have failed during the repair, or at another gateway than the one that repaired it
				s.cfg.Backend.ForgetFailedReads(name)
			}
			return isOver
		})
		maps.Copy(due, s.damage.keys)
	})
	var g errgroup.Group
	g.SetLimit(parallelRepairs)
	for name, k := range due {
		if time.Now().After(k.recheckAt) {
			g.Go(func() error { return s.checkKey(ctx, name, k) })
		}
	}
	_ = g.Wait() // each key is tried again
	s.publishRepairFailures(ctx)
}

// checkKey finds the damaged versions of a key, fetches them if that is due, and records the result. k is the previous result. It
// returns only transient errors.
func (s *Service) checkKey(ctx context.Context, name cluster.ObjectName, k damagedKey) error {
	began := time.Now()
	versions, damaged, err := local.FindDamage(ctx, s.cfg.Backend, name)
	took := time.Since(began)
	if err == nil {
		k.wasDamaged = k.wasDamaged || len(damaged) > 0
		if len(damaged) > 0 && time.Now().After(k.fetchAt) {
			damaged, k.failure = s.fetchVersions(ctx, name.Bucket, versions, damaged)
			k.pause = s.repairPause(k.pause, k.failure)
			k.fetchAt = time.Now().Add(k.pause)
		}
		k.ids = nil
		if len(damaged) == 0 {
			k = damagedKey{wasDamaged: k.wasDamaged, repairs: k.repairs}
		}
		for _, v := range damaged {
			k.ids = append(k.ids, v.ID)
		}
	}
	k.recheckAt = time.Now().Add(max(2*s.cfg.CheckEvery, recheckRatio*took))
	s.damage.put(name, k)
	if err == nil && isTransient(k.failure) {
		return k.failure
	}
	return err
}
