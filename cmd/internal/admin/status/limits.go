package status

import (
	"fmt"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// printSoftLimit warns of a store that is nearly full. A full one has its own advice.
func printSoftLimit(b *strings.Builder, s adminapi.Store) {
	sp := s.Space
	if !isNearlyFull(s) {
		return
	}
	fmt.Fprintf(b, "  store %s is nearly full: %s is free, and %s more is reserved for deletes\n"+
		"    overwrites may be throttled, and long reads of deleted objects may break off; delete objects or add a disk\n",
		s.ID[:8], phrase.FormatSize(sp.Free), phrase.FormatSize(sp.Kept))
}
