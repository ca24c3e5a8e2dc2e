package datadir

import "slices"

// A backup that was started elsewhere, for example to test it, has its own history since it was copied. Its generation can
// exceed that of the originals, although it lacks their writes. So each record names the starts that it has come through,
// and the host remembers its last one. A DIR that has not come through that start is an older copy, whatever its generation.

// maxStarts is the number of starts in a record.
const maxStarts = 32

// Start is a start of the node that was complete, or the decision to go on from older copies.
type Start struct {
	// ID is 0 for such a decision, and otherwise random.
	ID uint64 `json:"id"`
	// After is the generation of the record that the start began with.
	After uint64 `json:"after"`
}

// addStart appends a new start, and forgets the oldest one if there are too many.
func (r *Record) addStart(id uint64) {
	r.Starts = append(r.Starts, Start{ID: id, After: r.Generation})
	r.Starts = r.Starts[max(len(r.Starts)-maxStarts, 0):]
}

// hasDiverged reports whether a record has reached the host's generation by another history. A record with a lower generation
// is recognized by that, and may be the current one of a DIR that was away.
func (r *Record) hasDiverged(seen hostGeneration) bool {
	if seen.Start == 0 || len(r.Starts) == 0 || r.Generation < seen.Generation {
		return false
	}
	i := slices.IndexFunc(r.Starts, func(s Start) bool { return s.ID == seen.Start })
	if i < 0 {
		// The node may have started elsewhere so often that the record has forgotten the host's start.
		return len(r.Starts) < maxStarts || r.Starts[0].After < seen.Generation
	}
	return i+1 < len(r.Starts) && r.Starts[i+1].After < seen.Generation
}

// demoteDiverged returns the DIRs with the lowest generation for each one that has diverged, so that it counts as an older copy.
func demoteDiverged(found []DirState, o Options) []DirState {
	found = slices.Clone(found)
	for i := range found {
		if r := &found[i].File.Record; found[i].State == Identified && r.hasDiverged(o.Seen[r.hostKey()]) {
			*r = r.Clone()
			r.Generation = 1
			r.forgetWritten()
		}
	}
	return found
}
