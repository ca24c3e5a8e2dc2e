package status

import (
	"fmt"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/expiry"
)

// expiryOf returns the status of the expiry workers for the API, or nil if they have no rules to apply and use real days.
func expiryOf(s expiry.Status) *adminapi.Expiry {
	if s.Passes == 0 && s.ShortDay == 0 {
		return nil
	}
	return &adminapi.Expiry{
		Passes: s.Passes, Pending: s.Pending, Since: s.Since.UTC().Truncate(time.Second), Error: s.Error, ShortDaySeconds: s.ShortDay.Seconds(),
		Scanned: s.Scanned, Objects: s.Objects, Versions: s.Versions, Markers: s.Markers, Uploads: s.Uploads, Locked: s.Locked,
	}
}

// printExpiry prints the progress and the backlog of lifecycle rules.
func printExpiry(b *strings.Builder, e *adminapi.Expiry) {
	if e == nil || e.Passes == 0 {
		return
	}
	fmt.Fprintf(b, "expiry: %d of %d passes done", e.Passes-e.Pending, e.Passes)
	if e.Pending > 0 {
		fmt.Fprintf(b, ", the oldest pending since %s", e.Since.Format(time.RFC3339))
	}
	fmt.Fprintf(b, "\n  since the start: %d rows scanned; %d objects, %d noncurrent versions, %d delete markers and %d uploads expired\n",
		e.Scanned, e.Objects, e.Versions, e.Markers, e.Uploads)
	if e.Locked > 0 {
		fmt.Fprintf(b, "  object lock kept a version that was due %d times: such versions keep their space until their retention or legal hold ends\n", e.Locked)
	}
}
