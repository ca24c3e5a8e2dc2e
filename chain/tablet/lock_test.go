package tablet_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
)

// putLocked writes a version of "k" with a lock, and returns its id.
func (w *world) putLocked(l Lock) string {
	put := inline(w.ops+1, "x")
	put.Object.Meta.Lock = l
	return w.mustOK(w.cmd("k", put)).VersionID
}

func TestLockProtectsAVersion(t *testing.T) {
	const until = t0 + day
	governance, compliance := Lock{Retention: Retention{Governance, until}}, Lock{Retention: Retention{Compliance, until}}
	for name, c := range map[string]struct {
		lock   Lock
		clock  int64
		bypass bool
		want   Status
	}{
		"governance":                        {governance, t0, false, Locked},
		"governance with bypass":            {governance, t0, true, StatusOK},
		"compliance with bypass":            {compliance, t0, true, Locked},
		"not over on every replica's clock": {compliance, until + ClockTolerance - 1, false, Locked},
		"over":                              {compliance, until + ClockTolerance, false, StatusOK},
		"hold with bypass":                  {Lock{Hold: HoldOn}, until, true, Locked},
		"lifted hold":                       {Lock{Hold: HoldOff}, t0, false, StatusOK},
	} {
		w := newVersionedWorld(t, BucketLock{Enabled: true})
		id := w.putLocked(c.lock)
		w.mustOK(w.cmd("k", &DeleteObject{}))
		w.WallMs = c.clock
		require.Equal(t, c.want, w.do(w.cmd("k", &DeleteObject{Version: id, Bypass: c.bypass})).Status, name)
		require.Equal(t, c.want == Locked, w.ask("k", AskObject{Version: id}).Status == StatusOK, name)
	}
}

// RustFS GHSA-j548.
func TestAnUnreadableLockDoesNotCountAsAbsent(t *testing.T) {
	w := newVersionedWorld(t, BucketLock{Enabled: true})
	id := w.putLocked(Lock{Hold: HoldOn})
	lock, truncated := []byte{0x42, 2, 0x18, byte(HoldOn)}, []byte{0x42, 2, 0x18, 0x80}
	require.NoError(t, w.Rows.Clone().Scan([]byte{kindCurrent}, []byte{kindCurrent + 1}, func(key, value []byte) bool {
		require.Equal(t, 1, bytes.Count(value, lock), "%x", value)
		w.Rows.Put(key, bytes.Replace(value, lock, truncated, 1), false)
		return true
	}))
	_, err := w.Do(w.cmd("k", &DeleteObject{Version: id}))
	require.Error(t, err)
	require.Equal(t, 1, w.rows(kindCurrent))
}

// If all clocks were wrong once, the tablet's time stays in the future.
func TestTabletTimeAloneEndsNoRetention(t *testing.T) {
	w := newVersionedWorld(t, BucketLock{Enabled: true})
	id := w.putLocked(Lock{Retention: Retention{Compliance, t0 + day}})
	w.WallMs = t0 + 2*day
	w.mustOK(w.cmd("", &Empty{}))
	w.WallMs = t0
	require.Equal(t, Locked, w.do(w.cmd("k", &DeleteObject{Version: id})).Status)
}

func TestRetentionCanOnlyBeExtended(t *testing.T) {
	const until = t0 + day
	for name, c := range map[string]struct {
		from   LockMode
		to     Retention
		bypass bool
		want   Status
	}{
		"extend":                       {Compliance, Retention{Compliance, until + 1}, false, StatusOK},
		"shorten":                      {Compliance, Retention{Compliance, until - 1}, true, Locked},
		"to governance":                {Compliance, Retention{Governance, until + 1}, true, Locked},
		"remove":                       {Compliance, Retention{}, true, Locked},
		"shorten governance":           {Governance, Retention{Governance, until - 1}, false, Locked},
		"to compliance":                {Governance, Retention{Compliance, until}, false, Locked},
		"to compliance with bypass":    {Governance, Retention{Compliance, until}, true, StatusOK},
		"remove governance and bypass": {Governance, Retention{}, true, StatusOK},
	} {
		w := newVersionedWorld(t, BucketLock{Enabled: true})
		want := Retention{c.from, until}
		id := w.putLocked(Lock{Retention: want})
		require.Equal(t, c.want, w.do(w.cmd("k", &UpdateObject{Version: id, Retention: &c.to, Bypass: c.bypass})).Status, name)
		if c.want == StatusOK {
			want = c.to
		}
		require.Equal(t, want, w.ask("k", AskObject{}).Object.Object.Meta.Lock.Retention, name)
	}
}

func TestDefaultRetention(t *testing.T) {
	retention := func(w *world) Retention { return w.ask("k", AskObject{}).Object.Object.Meta.Lock.Retention }
	w := newVersionedWorld(t, BucketLock{Enabled: true, Mode: Compliance, Years: 5})
	w.putLocked(Lock{Hold: HoldOn})
	require.Equal(t, Retention{Compliance, t0 + (5*365+2)*day}, retention(w))
	w.putLocked(Lock{Retention: Retention{Governance, t0 + 1}})
	require.Equal(t, Retention{Governance, t0 + 1}, retention(w), "the request's own retention wins")

	w = newVersionedWorld(t, BucketLock{Enabled: true, Mode: Governance, Days: 1})
	c := w.cmd("k", inline(1, "x"))
	c.Clock = t0 + 30*day
	w.mustOK(c)
	require.Equal(t, t0+31*day, retention(w).Until, "the head's clock is behind")
}

// A year used to have 366 days. A client could then not extend a new version's retention to a year from now.
func TestDefaultRetentionHasCalendarYears(t *testing.T) {
	for _, years := range []int{1, 3, MaxRetentionYears} {
		w := newVersionedWorld(t, BucketLock{Enabled: true, Mode: Compliance, Years: uint32(years)})
		for now := time.Date(2027, 2, 27, 23, 0, 0, 0, time.UTC); now.Before(time.Date(2028, 3, 3, 0, 0, 0, 0, time.UTC)); now = now.AddDate(0, 0, 1) {
			w.WallMs = now.UnixMilli()
			w.putLocked(Lock{})
			require.Equal(t, now.AddDate(years, 0, 0).UnixMilli(), w.ask("k", AskObject{}).Object.Object.Meta.Lock.Retention.Until, now)
		}
	}
}

func TestLockNeedsObjectLock(t *testing.T) {
	w := newVersionedWorld(t, BucketLock{})
	w.putLocked(Lock{})
	held := Meta{Lock: Lock{Hold: HoldOn}}
	put := inline(9, "x")
	put.Object.Meta = held
	for _, a := range []Action{put, &CreateUpload{ID: id(1), Upload: Upload{Meta: held}}, &UpdateObject{Hold: HoldOn}} {
		require.Equal(t, NoObjectLock, w.do(w.cmd("k", a)).Status, "%T", a)
	}
	require.Equal(t, 1, w.rows(kindBody))
}

func TestRecordKeepsVersionsAndObjectLock(t *testing.T) {
	w := newWorld(t)
	const name = BucketRecordPrefix + "b"
	rec := Record{ID: bucket, State: RecordActive, Generation: 1, Versioning: VersioningEnabled, Lock: BucketLock{Enabled: true}}
	w.mustOK(w.cmd(name, &SetRecord{New: &rec}))
	for want, change := range map[Status]func(*Record){
		Locked:         func(r *Record) { r.Lock = BucketLock{} },
		RefusedInvalid: func(r *Record) { r.Versioning = VersioningSuspended },
	} {
		next := rec
		next.Generation++
		change(&next)
		require.Equal(t, want, w.do(w.cmd(name, &SetRecord{Old: rec.Version(), New: &next})).Status)
	}
}
