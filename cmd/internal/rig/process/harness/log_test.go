package harness

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestElectionsAreCountedAcrossWrites(t *testing.T) {
	log := []byte(`{"msg":"master elected"}` + "\n" + `{"msg":"ready"}` + "\n" + `{"msg":"master elected"}` + "\n")
	for size := 1; size <= len(log); size++ {
		e := Log{Limit: 20}
		for piece := range slices.Chunk(log, size) {
			_, _ = e.Write(piece)
		}
		require.Equal(t, 2, e.Elections(), "writes of %d bytes", size)
		require.Equal(t, string(log[len(log)-20:]), e.String())
	}
}
