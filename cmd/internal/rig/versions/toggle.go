package versions

import (
	"context"
	"slices"

	"catena/s3api/objects"
)

// toggle is a request that sets the versioning state of ToggledBucket. If its outcome is unknown, to is never.
type toggle struct {
	state    objects.Versioning
	from, to int64
}

func (l *Load) toggle(ctx context.Context, s Store, state objects.Versioning) {
	t := toggle{state: state, from: l.ticks.Next(), to: never}
	err := s.SetVersioning(ctx, ToggledBucket, state)
	switch {
	case err == nil:
		t.to = l.ticks.Next()
	case hadNoEffect(err):
		return
	case !isTemporary(err):
		_ = l.report("a change of the versioning state ended with %v", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.toggles = append(l.toggles, t); err == nil {
		l.counts.Toggles++
	}
}

// explains reports whether the versioning state that an acknowledged write has met can have been in effect. A toggle to that state
// must have begun before the write ended, and no other toggle may lie entirely between the two.
func explains(toggles []toggle, write *operation) bool {
	state := objects.VersioningEnabled
	if write.id == objects.NullVersion {
		state = objects.VersioningSuspended
	}
	var lastBegun int64
	for _, t := range toggles {
		if t.to < write.from {
			lastBegun = max(lastBegun, t.from)
		}
	}
	return slices.ContainsFunc(toggles, func(t toggle) bool { return t.state == state && t.from < write.to && t.to >= lastBegun })
}
