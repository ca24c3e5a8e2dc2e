package objects

import (
	"testing"
	"time"

	"catena/cmd/internal/console/web"
)

func override[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// WaitForResults makes requests return whole results, however slow the machine is.
func WaitForResults(t *testing.T) {
	override(t, &reportInterval, time.Minute)
	if roundTime > 0 { // unless the test has called ShortenRounds
		override(t, &roundTime, time.Minute)
	}
}

// ReportAlways makes scans report after each listing, and pages wait for only one.
func ReportAlways(t *testing.T) { override(t, &reportInterval, -1) }

// LimitSelections sets how many entries can be selected at once.
func LimitSelections(t *testing.T, n int) { override(t, &maxSelected, n) }

// LimitCopies makes larger objects go in parts.
func LimitCopies(t *testing.T, size int64) { override(t, &maxCopy, size) }

// AfterCopy calls fault between each successful copy and the deletion of its source.
func AfterCopy(t *testing.T, fault func(key string) error) {
	original := copyWhole
	override(t, &copyWhole, func(r *web.Request, source *snapshot, to object) error {
		if err := original(r, source, to); err != nil {
			return err
		}
		return fault(source.Key)
	})
}
