package objectd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
)

// Regression: tablets with ten requests of clients a second moved for their load.
func TestQueriesOfWorkersAreNoLoad(t *testing.T) {
	reads := func(asks ...tablet.Ask) int64 {
		var m requestMeter
		for _, ask := range asks {
			m.addRead(&tablet.Query{Ask: ask}, &tablet.Result{})
		}
		_, n, _ := m.take()
		return n
	}
	require.Zero(t, reads(tablet.AskReleases{}, tablet.AskRelease{}, tablet.AskUnreferenced{}, tablet.AskExpired{}, tablet.AskUnconverted{}))
	require.EqualValues(t, 3, reads(tablet.AskObject{}, tablet.AskList{}, tablet.AskUpload{}))
}
