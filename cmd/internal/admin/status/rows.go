package status

import (
	"cmp"
	"fmt"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// printMalformedRows prints the section of `catena status` about rows that cannot be decoded.
func printMalformedRows(b *strings.Builder, rows []adminapi.MalformedRow) {
	if len(rows) == 0 {
		return
	}
	const most = 10
	b.WriteString("MALFORMED ROWS: these rows of the index cannot be decoded, so requests that need them fail with InternalError\n")
	for _, r := range rows[:min(len(rows), most)] {
		fmt.Fprintf(b, "  %s: %s\n", rowOwnerText(r), phrase.Printable(r.Error, ""))
	}
	if len(rows) > most {
		b.WriteString("  and more: `catena fsck` lists them\n")
	}
	b.WriteString("  their data is kept, and no disk is at fault: do not delete these objects, and do not replace a disk for this\n" +
		"  run `catena scrub --wait`, which replaces a replica that differs from the others; if the rows stay, report a bug with these lines\n")
}

func rowOwnerText(r adminapi.MalformedRow) string {
	if r.BucketID == "" {
		return fmt.Sprintf("chain %d, system key %q", r.Chain, r.Key)
	}
	return fmt.Sprintf("%s %q", cmp.Or(r.Bucket, "bucket with id "+r.BucketID), r.Key)
}
