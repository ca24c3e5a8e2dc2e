package cluster_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/lifecycle"
	"catena/chain/longtest"
	"catena/objectd/expiry"
	"catena/s3api/objects"
)

// TestRandomExpiryAgainstModel is like TestRandomAgainstModel, with lifecycle rules that the real worker applies.
func TestRandomExpiryAgainstModel(t *testing.T) {
	longtest.Skip(t)
	changes, passes := 0, 0
	forSeeds(t, func(d *duel, seed uint64) {
		w, err := expiry.New(expiry.Config{
			Index: d.mem, Tablets: d.mem.Tablets, Now: func() time.Time { return d.now }, PageRows: pick(d, 0, 1, 2, 5),
		})
		require.NoError(d.t, err)
		for i := range 20 {
			if i >= int(seed%4)*2 && d.oneIn(2) {
				d.configure(seed%2 == 0 && i > 8)
			}
			if i%3 == 0 {
				d.setRules()
			}
			for range 6 {
				d.put()
				d.step()
			}
			// Rules take effect at midnight.
			d.advance(d.now.Truncate(day).Add(pick(d, day, day, 2*day)).Sub(d.now) + pick(d, -time.Millisecond, 0, time.Hour))
			changes += d.expire(w)
			passes++
		}
	})
	require.Greater(t, changes, passes/2, "too little expires")
}

func (d *duel) setRules() {
	var cfg lifecycle.Config
	for n := d.rnd.IntN(3) + 1; len(cfg.Rules) < n; {
		r := d.rule()
		r.ID = fmt.Sprint(len(cfg.Rules))
		if one := (lifecycle.Config{Rules: []lifecycle.Rule{r}}); one.Validate() == nil {
			cfg.Rules = append(cfg.Rules, r)
		}
	}
	text, err := json.Marshal(cfg.Rules)
	require.NoError(d.t, err)
	d.t.Logf("%s rules %s", d.now.Format(time.StampMilli), text)
	both(d, "set rules", func(b objects.Backend, _ idFunc) (any, error) {
		return nil, b.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: lifecycle.SettingName, Value: lifecycle.Encode(&cfg)})
	})
}

// rule returns a random rule, which may be invalid.
func (d *duel) rule() lifecycle.Rule {
	r := lifecycle.Rule{
		Enabled: !d.oneIn(8), Days: pick[int64](d, 0, 0, 1, 3), NoncurrentDays: pick[int64](d, 0, 1, 1, 3), NewerNoncurrent: pick[int64](d, 0, 0, 1, 3),
		AbortDays: pick[int64](d, 0, 0, 1, 4), ExpiredMarkers: pick(d, nil, nil, new(true), new(false)),
	}
	if d.oneIn(6) {
		r.Date = d.now.Truncate(day).Add(pick(d, -day, day, 3*day)).UnixMilli()
	}
	f := &r.Filter
	if d.oneIn(2) {
		r.And = &lifecycle.Filter{}
		f = r.And
	}
	f.Prefix = pick(d, nil, nil, new(""), new("a"), new("a/"), new("a/1"), new("c/"))
	f.LargerThan, f.SmallerThan = pick(d, nil, nil, nil, new(int64(1000))), pick(d, nil, nil, nil, new(int64(1001)), new(int64(5000)))
	if d.oneIn(2) {
		for _, tag := range d.tags() {
			f.Tags = append(f.Tags, lifecycle.Tag(tag))
		}
	}
	return r
}

// expire lets both sides remove all that is due, and compares what remains. It returns the number of changes.
func (d *duel) expire(w *expiry.Worker) int {
	before := d.allVersions()
	changes, err := d.m.Expire("b")
	require.NoError(d.t, err)
	// A pass can make more due, for example a marker without versions.
	for last := -1; last != d.mem.Arrived("DeleteMany"); {
		last = d.mem.Arrived("DeleteMany")
		require.NoError(d.t, w.Pass(ctx))
	}
	d.trace = append(d.trace, "expire, with these versions:")
	for _, v := range before {
		d.trace = append(d.trace, fmt.Sprintf("\t%q %s %s, %d bytes, marker %v", v.Key, d.realID(v.VersionID), v.Modified, v.Size, v.IsMarker))
	}
	d.pairNewMarkers()
	d.allVersions()
	d.listUploads("", "")
	d.usage()
	return changes
}

// pairNewMarkers pairs the ids of the delete markers that expiry has added.
func (d *duel) pairNewMarkers() {
	for _, key := range duelKeys {
		_, realErr := d.f.Head(ctx, "b", key, "")
		_, modErr := d.m.Head(ctx, "b", key, "")
		if real, mod := outcomeOf(realErr).Marker, outcomeOf(modErr).Marker; real != nil && mod != nil {
			d.pairIDs(key, real.VersionID, mod.VersionID)
		}
	}
}
