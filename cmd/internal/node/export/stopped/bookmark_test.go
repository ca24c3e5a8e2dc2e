package stopped

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/codec"
	"catena/chain/tablet"
)

// The read of an older version asks for the current row first, which a deleted key lacks.
func TestABookmarkTellsAnAbsentRowFromAnEmptyOne(t *testing.T) {
	mark := bookmark{
		listed: tablet.Result{Object: &tablet.ObjectResult{}},
		rows:   []carriedRow{{key: []byte("absent")}, {key: []byte("empty"), exists: true}},
	}
	v, _, err := reopen(codec.Append(nil, &mark, bookmarkSchema), []*span{{complete: []*replica{{}}}})
	require.NoError(t, err)
	for _, row := range mark.rows {
		_, ok, err := replayer{rows: v.carried}.Get(row.key) // a lookup would panic
		require.NoError(t, err)
		require.Equal(t, row.exists, ok)
	}
}
