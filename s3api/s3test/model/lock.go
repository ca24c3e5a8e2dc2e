package model

import (
	"context"
	"slices"
	"time"

	"catena/s3api/objects"
)

// RetentionMargin is how long a retention lasts beyond its date, because the clocks of a cluster can differ by that much.
const RetentionMargin = 5 * time.Second

// checkLock refuses a lock in a bucket without object lock.
func checkLock(b objects.Bucket, key string, l objects.Lock) error {
	if l != (objects.Lock{}) && !b.Lock.Enabled {
		return fail(objects.KindNoObjectLock, b.Name, key, "")
	}
	return nil
}

// isRetained reports whether the retention of a version applies to a request now.
func (m *Model) isRetained(o *object, bypass bool) bool {
	r := o.info.Meta.Lock.Retention
	if r.Mode == objects.NoRetention || r.Mode == objects.Governance && bypass {
		return false
	}
	return m.now().Before(r.Until.Add(RetentionMargin))
}

// isProtected reports whether a version must not be removed now.
func (m *Model) isProtected(o *object, bypass bool) bool {
	return o.info.Meta.Lock.Hold == objects.HoldOn || m.isRetained(o, bypass)
}

// Update implements objects.Backend.
func (m *Model) Update(_ context.Context, r objects.Update) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, o, err := m.object(r.Bucket, r.Key, r.Version)
	if b != nil && !b.Lock.Enabled && (r.Retention != nil || r.Hold != objects.HoldUnset) {
		return "", fail(objects.KindNoObjectLock, r.Bucket, r.Key, "")
	}
	if objects.KindOf(err) == objects.KindNoSuchKey {
		return "", fail(objects.KindNoSuchKey, r.Bucket, r.Key, "") // only a read reports the marker
	}
	if err != nil {
		return "", err
	}
	changed := *o
	meta := &changed.info.Meta
	if next, old := r.Retention, meta.Lock.Retention; next != nil {
		if m.isRetained(o, r.Bypass) && (next.Mode != old.Mode || next.Until.Before(old.Until)) {
			return "", fail(objects.KindLocked, r.Bucket, r.Key, "")
		}
		meta.Lock.Retention = objects.Retention{Mode: next.Mode, Until: next.Until.UTC().Truncate(time.Millisecond)}
	}
	if r.Hold != objects.HoldUnset {
		meta.Lock.Hold = r.Hold
	}
	if r.ACL != "" {
		if meta.Owner != r.IfOwner {
			return "", fail(objects.KindConflict, r.Bucket, r.Key, "the object has been replaced")
		}
		meta.ACL = r.ACL
	}
	if r.SetTags {
		meta.Tags = slices.Clone(r.Tags)
	}
	b.versions[r.Key][slices.Index(b.versions[r.Key], o)] = &changed
	return b.shownID(o), nil
}
