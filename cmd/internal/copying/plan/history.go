package plan

// History plans the changes to one key. The caller offers it the source's versions, oldest first.
//
// An import always becomes the newest version of its key, so all later versions must move above it.
// A version that cannot be imported displaces nothing.
type History struct {
	pair  Pair
	index map[string]int // of pair.Target, by id
	// next is the lowest index at which a copy is newer than all versions that have been kept or placed.
	next int
}

// NewHistory starts the plan for a key.
func NewHistory(p Pair) *History {
	h := &History{pair: p, index: make(map[string]int, len(p.Target))}
	for i, v := range p.Target {
		h.index[v.ID] = i
	}
	return h
}

// Copy returns the version at the target that has an id, or nil.
func (h *History) Copy(id string) *Version {
	if i, ok := h.index[id]; ok {
		return &h.pair.Target[i]
	}
	return nil
}

// Action is what a version needs.
type Action int

// The actions. Move makes the existing copy the newest version.
const (
	Keep Action = iota
	Import
	Move
)

// Offer returns what the next version of the source needs, and why.
func (h *History) Offer(v Version) (_ Action, reason string) {
	i, ok := h.index[v.ID]
	if !ok {
		return Import, "it is missing here"
	}
	if h.pair.Target[i].IsLost {
		return Import, "the data of its copy is lost"
	}
	if what := Difference(v, h.pair.Target[i]); what != "" {
		return Import, "its " + what + " differs"
	}
	if i < h.next {
		return Move, "its place among the versions differs"
	}
	h.next = i + 1
	return Keep, ""
}

// Placed records that the version offered last has been imported or moved.
func (h *History) Placed() { h.next = len(h.pair.Target) }

// Unlisted returns the versions at the target that the source has not listed. That does not prove their deletion.
func (h *History) Unlisted() (unlisted []Version) {
	listed := make([]bool, len(h.pair.Target))
	for _, v := range h.pair.Source {
		if i, ok := h.index[v.ID]; ok {
			listed[i] = true
		}
	}
	for i, v := range h.pair.Target {
		if !listed[i] {
			unlisted = append(unlisted, v)
		}
	}
	return unlisted
}
