package objectd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
)

// Regression: the requests of background workers made nearly idle tablets move.
func TestBackgroundRequestsDoNotCountAsLoad(t *testing.T) {
	count := func(asks []tablet.Ask, actions []tablet.Action) []int64 {
		var m requestMeter
		for _, ask := range asks {
			m.addRead(&tablet.Query{Ask: ask}, &tablet.Result{})
		}
		for _, action := range actions {
			m.addWrite(&tablet.Command{Action: action})
		}
		writes, reads, _ := m.take()
		return []int64{reads, writes}
	}
	require.Equal(t, []int64{0, 0}, count(
		[]tablet.Ask{tablet.AskReleases{}, tablet.AskRelease{}, tablet.AskUnreferenced{}, tablet.AskExpired{}, tablet.AskUnconverted{}},
		[]tablet.Action{&tablet.ReleaseDone{}, &tablet.Convert{}, &tablet.DeleteMany{Keys: []tablet.DeleteKey{{Expiry: &tablet.Expiry{}}}}}))
	require.Equal(t, []int64{3, 3}, count(
		[]tablet.Ask{tablet.AskObject{}, tablet.AskList{}, tablet.AskUpload{}},
		[]tablet.Action{&tablet.PutObject{}, &tablet.CountUsage{}, &tablet.DeleteMany{Keys: []tablet.DeleteKey{{}}}}))
}
