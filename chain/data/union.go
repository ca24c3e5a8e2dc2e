package data

import (
	"slices"

	"catena/chain"
)

// Union merges one page from each of several lists of chunks. The pages must be ordered by id, and begin after the same id.
// S identifies a list. The zero value is empty.
type Union[S any] struct {
	holders map[Header][]S
	// end is the smallest last id of the pages that have a successor, or nil.
	end *chain.ChunkID
}

// Held is a chunk with the lists that contain it, in the order in which they were added.
type Held[S any] struct {
	Header  Header
	Holders []S
}

// Add adds a page. more is set if the list continues after it.
func (u *Union[S]) Add(list S, page []Header, more bool) {
	if u.holders == nil {
		u.holders = map[Header][]S{}
	}
	for _, h := range page {
		u.holders[h] = append(u.holders[h], list)
	}
	if last := len(page) - 1; more && last >= 0 && (u.end == nil || page[last].ID.Compare(*u.end) < 0) {
		u.end = &page[last].ID
	}
}

// Page returns the chunks, ordered by id. It stops at the smallest last id of any unfinished list, so each chunk has all its holders.
// If more is set, the page is not empty, and the next pages begin after its last chunk.
func (u *Union[S]) Page() (chunks []Held[S], more bool) {
	for h, holders := range u.holders {
		if u.end == nil || h.ID.Compare(*u.end) <= 0 {
			chunks = append(chunks, Held[S]{h, holders})
		}
	}
	slices.SortFunc(chunks, func(a, b Held[S]) int { return a.Header.ID.Compare(b.Header.ID) })
	return chunks, u.end != nil
}
