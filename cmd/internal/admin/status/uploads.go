package status

import (
	"fmt"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// forgottenAfter is the time without activity, in seconds, from which an upload needs the operator's attention.
const forgottenAfter = 24 * 60 * 60

// UploadsText describes a number of unfinished uploads with their size.
func UploadsText(t adminapi.UploadTally) string {
	return fmt.Sprintf("%s with %s", phrase.CountText(t.Count, "unfinished upload", "unfinished uploads"), phrase.FormatSize(t.Bytes))
}

// printUploads prints nothing if there is neither an unfinished upload nor a rule for them.
func printUploads(b *strings.Builder, u *adminapi.Uploads) {
	if u == nil || *u == (adminapi.Uploads{}) {
		return
	}
	switch {
	case u.Total.Count == 0 && u.Partial != "":
		fmt.Fprintf(b, "uploads: the unfinished ones were not counted: %s\n", u.Partial)
	case u.Total.Count == 0:
		b.WriteString("uploads: none is unfinished\n")
	case u.Partial != "":
		fmt.Fprintf(b, "uploads: at least %s in each copy; %s\n", UploadsText(u.Total), u.Partial)
	default:
		fmt.Fprintf(b, "uploads: %s in each copy, idle for up to %s\n", UploadsText(u.Total), phrase.AboutTime(u.IdleSeconds))
	}
	if u.ExpirySeconds > 0 {
		fmt.Fprintf(b, "  an upload is aborted after %s without activity (--upload-expiry)\n", phrase.AboutTime(u.ExpirySeconds))
	}
}
