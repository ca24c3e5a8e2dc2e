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

// ListedChunk is a chunk with the lists that contain it, in the order in which they were added.
type ListedChunk[S any] struct {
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
	if !more || len(page) == 0 {
		return
	}
	if last := page[len(page)-1].ID; u.end == nil || last.Compare(*u.end) < 0 {
		u.end = &last
	}
}

// Page returns the chunks, ordered by id. It stops at the smallest last id of any unfinished list, so each chunk has all its holders.
// If more is set, the page is not empty, and the next pages begin after its last chunk.
func (u *Union[S]) Page() (chunks []ListedChunk[S], more bool) {
	for h, holders := range u.holders {
		if u.end == nil || h.ID.Compare(*u.end) <= 0 {
			chunks = append(chunks, ListedChunk[S]{h, holders})
		}
	}
	slices.SortFunc(chunks, func(a, b ListedChunk[S]) int { return a.Header.ID.Compare(b.Header.ID) })
	return chunks, u.end != nil
}
