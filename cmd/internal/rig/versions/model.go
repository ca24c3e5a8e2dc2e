package versions

import (
	"slices"

	"github.com/anishathalye/porcupine"

	"catena/s3api/objects"
)

// unknownID is the id of a version whose write has an unknown outcome, until a read shows it.
const unknownID = "?"

// version is a version in the model.
type version struct {
	entry
	lock lock
	// born is when its write began.
	born int64
	// expirable is the earliest time at which expiry may have removed it since it was last seen, or never. The model removes
	// it only when an operation finds it missing. That is much cheaper than trying all sets of expired versions.
	expirable int64
}

// state is the state of a key.
type state struct {
	versions []version // newest first
	// now is a lower bound of the true time.
	now int64
}

// rules are the properties of a bucket that the model needs.
type rules struct {
	maySuspend bool
	// expires reports whether noncurrent versions expire, and after is how many milliseconds they stay at least.
	expires bool
	after   int64
	// clockError is how many milliseconds less they may stay if they became noncurrent before wrongUntil.
	clockError, wrongUntil int64
	// early is how many milliseconds before their time versions may be removed.
	early int64
}

func (r rules) model() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{state{}} },
		Step: func(s, o, _ any) []any { return r.step(s.(state), *o.(*operation)) },
		Equal: func(a, b any) bool {
			return a.(state).now == b.(state).now && slices.Equal(a.(state).versions, b.(state).versions)
		},
	}
	return m.ToModel()
}

// step returns the states that an operation can leave. One with an unknown outcome takes effect if it can. If it has had
// none, the checker orders it after all others.
func (r rules) step(s state, o operation) (next []any) {
	if o.end != never {
		o.end += r.early
	}
	ids := []string{o.id}
	if o.out == unknown && o.do.addsVersion() {
		ids = []string{unknownID, objects.NullVersion}
	}
	for _, o.id = range ids {
		if o.do.addsVersion() && o.id == objects.NullVersion && !r.maySuspend {
			continue
		}
		n := s.before(&o)
		if n.apply(&o) && n.now <= o.end && n.now != never {
			r.noteExpirable(&n)
			next = append(next, n)
		}
	}
	if next == nil && o.out == unknown {
		return []any{s}
	}
	return next
}

// before returns a copy of the state for an operation to change. Versions that cannot have expired by its end still exist.
func (s state) before(o *operation) state {
	s.versions = slices.Clone(s.versions)
	for i := range s.versions {
		if v := &s.versions[i]; v.expirable > o.end {
			v.expirable = never
		}
	}
	return s
}

func (r rules) noteExpirable(s *state) {
	for i := 1; r.expires && i < len(s.versions); i++ {
		v, since := &s.versions[i], s.versions[i-1].born
		if since < r.wrongUntil {
			since -= r.clockError
		}
		v.expirable = min(v.expirable, max(since+r.after, v.lock.protectsUntil(false)))
	}
}

// bindsUntil returns the time until which the retention binds a request.
func (l lock) bindsUntil(bypass bool) int64 {
	if l.mode == objects.Governance && bypass {
		return 0
	}
	return l.until
}

// protectsUntil returns the time from which a request may remove the version.
func (l lock) protectsUntil(bypass bool) int64 {
	if l.isHeld {
		return never
	}
	return l.bindsUntil(bypass)
}

// apply changes the state, and reports whether the result of the operation is possible at some time. It raises s.now to that time.
func (s *state) apply(o *operation) bool {
	i := slices.IndexFunc(s.versions, func(v version) bool { return v.id == o.id })
	switch {
	case o.do.addsVersion():
		return s.add(o, i)
	case o.do == list:
		return s.list(o.seen)
	case o.do == get && o.id == "":
		return s.getCurrent(o)
	case i < 0:
		return o.out == missing || o.do == remove && o.out != locked
	case o.out == missing:
		s.drop(i, s.versions[i].expirable)
		return true
	case o.do == remove && o.out != locked:
		s.drop(i, min(s.versions[i].expirable, s.versions[i].lock.protectsUntil(o.bypass)))
		return true
	}
	return s.use(&s.versions[i], o)
}

// drop removes a version, which cannot happen before the given time.
func (s *state) drop(i int, at int64) {
	s.now = max(s.now, at)
	s.versions = slices.Delete(s.versions, i, i+1)
}

// add adds a version. i is the index of one with the same id, or -1.
func (s *state) add(o *operation, i int) bool {
	switch {
	case o.out != done && o.out != unknown:
		return false
	case i >= 0 && o.id == objects.NullVersion:
		s.drop(i, s.versions[i].lock.protectsUntil(false))
	case i >= 0 && o.id != unknownID:
		return false
	}
	s.versions = slices.Insert(s.versions, 0, version{entry: o.entry, lock: o.lock, born: o.begin, expirable: never})
	return true
}

// use applies an operation that has found its version and keeps it. A refusal needs a lock, but any clock may be late.
func (s *state) use(v *version, o *operation) bool {
	v.expirable = never
	switch {
	case v.value == 0 || o.out == metMarker:
		return v.value == 0 && o.out == metMarker
	case o.do == get:
		return o.out == done && o.seen[0] == v.entry && o.lock == v.lock
	case o.do == remove:
		return v.lock.protectsUntil(o.bypass) > 0
	case o.do == setHold:
		v.lock.isHeld = o.lock.isHeld
		return o.out != locked
	}
	extends := o.lock.mode == v.lock.mode && o.lock.until >= v.lock.until
	if o.out == locked {
		return !extends && v.lock.bindsUntil(o.bypass) > 0
	}
	if !extends {
		s.now = max(s.now, v.lock.bindsUntil(o.bypass))
	}
	v.lock.mode, v.lock.until = o.lock.mode, o.lock.until
	return true
}

// find makes e the version at index i, by letting those before it expire. It reports whether there is such a version.
func (s *state) find(i int, e entry) bool {
	for i < len(s.versions) {
		v := &s.versions[i]
		if v.value == e.value && (v.id == e.id || v.id == unknownID && e.id != objects.NullVersion) {
			v.id, v.expirable = e.id, never
			return true
		}
		s.drop(i, v.expirable)
	}
	return false
}

func (s *state) list(seen []entry) bool {
	for i, e := range seen {
		if !s.find(i, e) {
			return false
		}
	}
	for len(s.versions) > len(seen) {
		s.drop(len(seen), s.versions[len(seen)].expirable)
	}
	return true
}

func (s *state) getCurrent(o *operation) bool {
	if o.out == done {
		return s.find(0, o.seen[0]) && s.versions[0].lock == o.lock
	}
	for len(s.versions) > 0 && s.versions[0].value != 0 {
		s.drop(0, s.versions[0].expirable)
	}
	return o.out == missing
}
