package versions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
)

var (
	v1, v2 = entry{"a", 1}, entry{"b", 2}
	marker = entry{"m", 0}
	// The retentions end at second 10.
	governance = lock{mode: objects.Governance, until: 10_000}
	compliance = lock{mode: objects.Compliance, until: 10_000}
)

func null(value uint64) entry { return entry{objects.NullVersion, value} }

// at returns an operation that takes no time, at the given second.
func at(second int64, do action, e entry, out outcome) operation {
	return operation{do: do, entry: e, out: out, begin: 1000 * second, end: 1000 * second}
}

func (o operation) with(l lock) operation { o.lock = l; return o }
func (o operation) bypassing() operation  { o.bypass = true; return o }

func listed(second int64, seen ...entry) operation {
	o := at(second, list, entry{}, done)
	o.seen = seen
	return o
}

func got(second int64, id string, e entry) operation {
	o := at(second, get, entry{id: id}, done)
	o.seen = []entry{e}
	return o
}

// check checks a history without overlaps. A day has 20 seconds.
func check(t *testing.T, bucket string, toggles []toggle, ops ...operation) error {
	l := New(Config{Day: 20 * time.Second})
	l.toggles = append(l.toggles, toggles...)
	k := l.newKey(bucket)
	for i, o := range ops {
		o.from, o.to = int64(10*i+10), int64(10*i+15)
		l.record(k, &o)
	}
	return l.Check(t.Context())
}

// One wrong clock used to excuse early expiry for the rest of the run.
func TestClockErrorExcusesOnlyEarlierVersions(t *testing.T) {
	for shift, wantLegal := range map[int64]bool{-60: true, 60: false} {
		l := New(Config{Day: 20 * time.Second})
		l.AllowClockError(1, time.Minute)
		l.EndClockError()
		k, second := l.newKey(LockedBucket), time.Now().Unix()+shift
		for i, o := range []operation{at(second, put, v1, done), at(second, put, v2, done), listed(second+1, v2)} {
			o.from, o.to = int64(10*i+10), int64(10*i+15)
			l.record(k, &o)
		}
		require.Equal(t, wantLegal, l.Check(t.Context()) == nil, shift)
	}
}

// In each case, the history is legal if it continues with good, and illegal with bad.
func TestCheckerTellsLegalFromIllegalHistories(t *testing.T) {
	type ops = []operation
	put1, put2 := at(1, put, v1, done), at(2, put, v2, done)
	held := lock{isHeld: true}
	for name, c := range map[string]struct {
		history   ops
		good, bad operation
	}{
		"lost":              {ops{put1, put2}, listed(3, v2, v1), listed(3, v2)},
		"reordered":         {ops{put1, put2}, listed(3, v2, v1), listed(3, v1, v2)},
		"changed":           {ops{put1, put2}, got(3, v1.id, v1), got(3, v1.id, entry{v1.id, 2})},
		"reused id":         {ops{put1}, put2, at(2, put, entry{v1.id, 2}, done)},
		"null version":      {nil, put1, at(1, put, null(1), done)},
		"resurrected":       {ops{put1, at(2, remove, v1, done)}, listed(3), listed(3, v1)},
		"not promoted":      {ops{put1, put2, at(3, remove, v2, done)}, got(4, "", v1), at(4, get, entry{}, missing)},
		"marker ignored":    {ops{put1, at(2, addMarker, marker, done)}, at(3, get, entry{}, missing), got(3, "", v1)},
		"duplicated":        {ops{at(1, put, entry{value: 1}, unknown), listed(2)}, listed(3, v1), listed(3, entry{"x", 1}, v1)},
		"seen, then lost":   {ops{at(1, addMarker, entry{}, unknown), listed(2, marker)}, listed(3, marker), listed(3)},
		"lock lost":         {ops{put1.with(compliance)}, got(2, "", v1).with(compliance), got(2, "", v1)},
		"removed early":     {ops{put1.with(compliance)}, at(10, remove, v1, done), at(9, remove, v1, done).bypassing()},
		"without bypass":    {ops{put1.with(governance)}, at(2, remove, v1, done).bypassing(), at(2, remove, v1, done)},
		"bypass refused":    {ops{put1.with(governance)}, at(2, remove, v1, locked), at(2, remove, v1, locked).bypassing()},
		"early and unknown": {ops{put1.with(compliance), at(2, remove, v1, unknown)}, listed(10), listed(9)},
		"shortened":         {ops{put1.with(compliance)}, at(2, setRetention, v1, locked), at(2, setRetention, v1, done).bypassing()},
		"extension refused": {ops{put1.with(compliance)}, at(2, setRetention, v1, done).with(compliance), at(2, setRetention, v1, locked).with(compliance)},
		"hold ignored":      {ops{put1, at(2, setHold, v1, done).with(held)}, at(99, remove, v1, locked), at(99, remove, v1, done).bypassing()},
		"expired early":     {ops{put1, put2}, listed(22, v2), listed(21, v2)},
		"current expired":   {ops{put1, put2}, listed(99, v2), listed(99)},
		"promoted, expired": {ops{put1, put2, at(3, remove, v2, done)}, listed(99, v1), listed(99)},
		"held, expired":     {ops{put1.with(held), put2}, listed(99, v2, v1), listed(99, v2)},
		"retained, expired": {ops{put1.with(lock{mode: objects.Governance, until: 50_000}), put2}, listed(50, v2), listed(49, v2)},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, check(t, LockedBucket, nil, append(c.history, c.good)...))
			require.ErrorIs(t, check(t, LockedBucket, nil, append(c.history, c.bad)...), ErrViolation)
		})
	}
}

func TestOnlyTwoWrongClocksExcuseAnEarlyRemoval(t *testing.T) {
	l := New(Config{})
	k := l.newKey(LockedBucket)
	for i, o := range []operation{at(1, put, v1, done).with(compliance), at(7, remove, v1, done)} {
		o.from, o.to = int64(2*i), int64(2*i+1)
		l.record(k, &o)
	}
	l.AllowClockError(1, time.Hour)
	require.ErrorIs(t, l.Check(t.Context()), ErrViolation)
	l.AllowClockError(2, 3*time.Second)
	require.NoError(t, l.Check(t.Context()))
}

func TestCheckerKnowsSuspendedVersioning(t *testing.T) {
	// Versioning is suspended between the first two operations.
	suspended := []toggle{{objects.VersioningSuspended, 16, 17}}
	put1, putNull := at(1, put, v1, done), at(2, put, null(2), done)
	require.NoError(t, check(t, ToggledBucket, suspended, put1, putNull, at(3, addMarker, null(0), done), listed(4, null(0), v1)))
	require.NoError(t, check(t, ToggledBucket, suspended, put1, putNull, at(3, put, entry{value: 3}, unknown), listed(4, null(3), v1)))
	require.ErrorIs(t, check(t, ToggledBucket, suspended, put1, putNull, listed(99, null(2))), ErrViolation)
	require.ErrorIs(t, check(t, ToggledBucket, suspended, put1, at(2, put, v2, done)), ErrViolation)
	require.ErrorIs(t, check(t, ToggledBucket, suspended, putNull), ErrViolation)

	perhapsSuspended := []toggle{{objects.VersioningSuspended, 1, never}, {objects.VersioningEnabled, 2, 3}}
	require.NoError(t, check(t, ToggledBucket, perhapsSuspended, put1, putNull))
}
