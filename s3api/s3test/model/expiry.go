package model

import (
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain/lifecycle"
	"catena/s3api/objects"
)

// This file follows Amazon's user guide. It uses only the types and the encoding of package lifecycle, not its evaluation.
// Where the guide is unclear, it keeps more: see hasAge and the argument kept of isDue.

// Expire applies the lifecycle rules of a bucket until nothing more is due. It returns the number of deletes and aborts.
func (m *Model) Expire(name string) (changes int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := m.bucket(name)
	if err != nil {
		return 0, err
	}
	setting, ok := b.settings[lifecycle.SettingName]
	if !ok {
		return 0, nil
	}
	cfg, err := lifecycle.Decode(setting.Value)
	if err != nil {
		return 0, err
	}
	rules := slices.DeleteFunc(cfg.Rules, func(r lifecycle.Rule) bool { return !r.Enabled })
	for _, key := range slices.Sorted(maps.Keys(b.versions)) {
		for n := 1; n > 0; changes += n {
			n = m.expireKey(b, key, rules)
		}
	}
	for id, u := range b.uploads {
		if slices.ContainsFunc(rules, func(r lifecycle.Rule) bool {
			return selects(r, &objects.Info{Key: u.Key}) && m.hasAge(u.Initiated, r.AbortDays)
		}) {
			delete(b.uploads, id)
			changes++
		}
	}
	return changes, nil
}

// expireKey judges the versions of a key, newest first, and deletes those that are due. It returns their number.
func (m *Model) expireKey(b *bucket, key string, rules []lifecycle.Rule) (n int) {
	versions := slices.Clone(b.versions[key])
	var kept int64
	for i, o := range versions {
		due := slices.ContainsFunc(rules, func(r lifecycle.Rule) bool { return m.isDue(r, versions, i, kept) })
		switch {
		case due && i == 0 && !o.isMarker:
			m.deleteCurrent(b, key, b.Owner)
			n++
		case due && !m.isProtected(o, false):
			if b.version(key, o.info.VersionID) == o { // a new marker may have replaced the null version
				b.remove(key, o.info.VersionID)
				n++
			}
		case i > 0 && !o.isMarker:
			kept++
		}
	}
	return n
}

// isDue reports whether a rule expires versions[i]. kept is the number of newer noncurrent versions that stay, without markers.
func (m *Model) isDue(r lifecycle.Rule, versions []*object, i int, kept int64) bool {
	o := versions[i]
	switch {
	case !selects(r, &o.info):
		return false
	case i > 0: // a version is noncurrent since its successor was written
		return max(r.NoncurrentDays, r.NewerNoncurrent) > 0 && m.isOlder(versions[i-1].info.Modified, r.NoncurrentDays) && kept >= r.NewerNoncurrent
	case !o.isMarker:
		return m.hasAge(o.info.Modified, r.Days) || r.Date > 0 && m.now().UnixMilli() >= r.Date
	}
	return len(versions) == 1 && (r.ExpiredMarkers != nil && *r.ExpiredMarkers || m.hasAge(o.info.Modified, r.Days))
}

// hasAge is like isOlder, but 0 days means never.
func (m *Model) hasAge(since time.Time, days int64) bool { return days > 0 && m.isOlder(since, days) }

// isOlder reports whether the last midnight UTC was more than so many days after since.
func (m *Model) isOlder(since time.Time, days int64) bool {
	return m.now().Truncate(24 * time.Hour).After(since.AddDate(0, 0, int(days)))
}

// selects reports whether the filter of a rule matches a version.
func selects(r lifecycle.Rule, info *objects.Info) bool {
	for _, f := range []*lifecycle.Filter{&r.Filter, r.And} {
		switch {
		case f == nil:
		case f.Prefix != nil && !strings.HasPrefix(info.Key, *f.Prefix),
			f.LargerThan != nil && info.Size <= *f.LargerThan,
			f.SmallerThan != nil && info.Size >= *f.SmallerThan,
			slices.ContainsFunc(f.Tags, func(t lifecycle.Tag) bool { return !slices.Contains(info.Meta.Tags, objects.Tag(t)) }):
			return false
		}
	}
	return true
}
