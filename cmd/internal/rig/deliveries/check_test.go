package deliveries

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
)

func unknown(w Write) Write {
	if w.IsUnknown = true; w.AddsVersion() {
		w.ID = ""
	}
	return w
}

func eventOf(w Write, sequencer string) Event {
	return Event{Name: w.Name, Version: w.ID, ETag: w.ETag, Sequencer: sequencer}
}

func TestCheck(t *testing.T) {
	var (
		plain, locked, bounded = Path{PlainBucket, "k"}, Path{LockedBucket, "k"}, Path{BoundedBucket, "k"}
		expiring, marked       = Path{PlainBucket, "xk"}, Path{LockedBucket, "xk"}

		putA    = Write{Name: message.Put, Version: Version{ETag: "a"}}
		putB    = Write{Name: message.Put, Version: Version{ETag: "b"}}
		remove  = Write{Name: message.Delete, Version: putA.Version}
		tag     = Write{Name: message.TaggingPut, Version: Version{ETag: "a", Attributes: Attributes{Tags: 1}}}
		put1    = Write{Name: message.Put, Version: Version{ID: "1", ETag: "a"}}
		hold    = Write{Name: message.LegalHoldPut, Version: Version{ID: "1", ETag: "a", Attributes: Attributes{IsHeld: true}}}
		restore = Write{Name: message.Copy, Source: "1", Version: Version{ID: "2", ETag: "a"}}
		marker  = Version{ID: "2", IsMarker: true}

		a, b, one = eventOf(putA, "1"), eventOf(putB, "2"), eventOf(put1, "1")
		removed   = Event{Name: message.Delete, Sequencer: "2"}
		expired   = Event{Name: message.ExpirationDelete, Sequencer: "2"}
		hidden    = Event{Name: message.ExpirationMarkerCreated, Version: "2", Sequencer: "2"}
	)
	type arrivals = []Event
	tests := []struct {
		name    string
		path    Path
		writes  []Write
		final   []Version
		dropped map[string]int
		good    []arrivals
		bad     map[string]arrivals
	}{
		{
			name: "acknowledged", path: plain, writes: []Write{putA, putB}, final: []Version{putB.Version},
			good: []arrivals{{a, b}, {a, a, b, a, b}},
			bad: map[string]arrivals{
				"all lost": nil, "first lost": {b}, "last lost": {a}, "reordered": {b, a}, "reordered and repeated": {b, a, b},
				"falling sequencer": {eventOf(putA, "3"), b}, "shared sequencer": {a, eventOf(putB, "1")},
				"repeat with a new sequencer": {a, b, eventOf(putB, "3")}, "repeat that differs": {a, b, eventOf(tag, "1")},
				"sequencers against the writes": {eventOf(putB, "1"), eventOf(putA, "2")},
			},
		},
		{name: "refused or imported", path: plain, final: []Version{putA.Version}, good: []arrivals{nil}, bad: map[string]arrivals{"sent": {a}}},
		{
			name: "visible put", path: plain, writes: []Write{putA, unknown(putB)}, final: []Version{putB.Version},
			good: []arrivals{{a, b}}, bad: map[string]arrivals{"lost": {a}},
		},
		{
			name: "invisible put", path: plain, writes: []Write{putA, unknown(putB)}, final: []Version{putA.Version},
			good: []arrivals{{a}}, bad: map[string]arrivals{"sent": {a, b}},
		},
		{name: "visible delete", path: plain, writes: []Write{putA, unknown(remove)}, good: []arrivals{{a, removed}}, bad: map[string]arrivals{"lost": {a}}},
		{
			name: "invisible delete", path: plain, writes: []Write{putA, unknown(remove)}, final: []Version{putA.Version},
			good: []arrivals{{a}}, bad: map[string]arrivals{"sent": {a, removed}},
		},
		{
			name: "visible tags", path: plain, writes: []Write{putA, unknown(tag)}, final: []Version{tag.Version},
			good: []arrivals{{a, eventOf(tag, "2")}}, bad: map[string]arrivals{"lost": {a}},
		},
		{
			name: "invisible hold", path: locked, writes: []Write{put1, unknown(hold)}, final: []Version{put1.Version},
			good: []arrivals{{one}}, bad: map[string]arrivals{"sent": {one, eventOf(hold, "2")}},
		},
		{
			name: "visible restore", path: locked, writes: []Write{put1, unknown(restore)}, final: []Version{restore.Version, put1.Version},
			good: []arrivals{{one, eventOf(restore, "2")}},
			bad:  map[string]arrivals{"lost": {one}, "wrong version": {one, {Name: message.Copy, Version: "1", ETag: "a", Sequencer: "2"}}},
		},
		{name: "expired", path: expiring, writes: []Write{putA}, good: []arrivals{{a, expired}}, bad: map[string]arrivals{"lost": {a}, "as a delete": {a, removed}}},
		{
			name: "not expired", path: expiring, writes: []Write{putA}, final: []Version{putA.Version},
			good: []arrivals{{a}}, bad: map[string]arrivals{"sent": {a, expired}},
		},
		{
			name: "unknown and gone", path: expiring, writes: []Write{unknown(putA)},
			good: []arrivals{nil, {a, expired}}, bad: map[string]arrivals{"only the put": {a}, "only the expiry": {expired}},
		},
		{
			name: "unknown and hidden", path: marked, writes: []Write{unknown(put1)}, final: []Version{marker, put1.Version},
			good: []arrivals{{one, hidden}}, bad: map[string]arrivals{"all lost": nil, "marker lost": {one}},
		},
		{
			name: "past the bound", path: bounded, writes: []Write{putA, putB}, dropped: map[string]int{BoundedTarget: 1},
			good: []arrivals{{a}, {b, b}}, bad: map[string]arrivals{"too few": nil, "too many": {a, b}, "no write": {a, removed}},
		},
		{name: "below the bound", path: plain, writes: []Write{putA}, dropped: map[string]int{Target: 1}, bad: map[string]arrivals{"dropped": {a}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			check := func(got arrivals) error {
				run := Run{Ledger: map[Path]*History{}, Arrivals: map[Path][]Event{test.path: got}, Dropped: test.dropped}
				if test.writes != nil {
					run.Ledger[test.path] = &History{Writes: test.writes, Final: test.final}
				}
				_, err := Check(run)
				return err
			}
			for _, got := range test.good {
				require.NoError(t, check(got))
			}
			for name, got := range test.bad {
				require.ErrorIs(t, check(got), ErrViolation, name)
			}
		})
	}
}
