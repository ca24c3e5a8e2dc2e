package status

import (
	"fmt"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file tells the operator of a new cluster what the forecast says about its layout.

// FirstSummary returns sentences on how much fits and what may fail, and on what to change before there is data. st.Layout must be set.
func FirstSummary(st adminapi.Status) (facts, warnings []string) {
	now, best := st.Layout.Present, st.Layout.Best
	survives, stores := now.Survives, StoresInUse(st.Stores)
	say := func(format string, args ...any) { facts = append(facts, fmt.Sprintf(format, args...)) }
	warn := func(format string, args ...any) {
		warnings = append(warnings, fmt.Sprintf(format, args...))
	}

	if o := now.Obstacle; o != nil { // the figures would describe a state that is never reached
		warn("%s %s", o.Cause, o.Remedy)
		return []string{"The cluster uses " + LayoutText(now) + "."}, warnings
	}
	say("There is room for about %s of large files, with %s.", phrase.FormatSize(now.Free), LayoutText(now))
	switch {
	case survives.Disks > 0:
		say("They survive %s.", SurvivalText(survives))
	case len(stores) == 1:
		warn("Each file has only one copy, and is lost with its disk. For real data, add a disk with `catena store add NEW_DIR --apply`.")
	default:
		warn("The directories share disks, so one failed disk can lose all files. For real data, give each its own disk.")
	}
	if survives.ServingDisks < survives.Disks {
		say("After the loss of %s, `catena recover` may be needed to go on.", phrase.CountOf(survives.ServingDisks+1, "disk"))
	}
	if survives.Host && !survives.ServingHost {
		say("After the loss of a host, `catena recover` may be needed to go on.")
	}
	if !survives.Host && StorageHosts(st) > 1 {
		warn("The loss of one host can lose files.")
	}
	for _, s := range stores {
		if unusable := now.Unusable[s.ID]; unusable > 0 {
			warn("About %s of disk %s cannot be used, because the other disks are full first. Another large disk would help.", phrase.FormatSize(unusable), diskPlace(st, s))
		}
	}
	if st.Layout.IsBetter && !now.Code.IsZero() && best.Total >= now.Total+now.Total/4 {
		warn("With %s, about %s would fit. `catena layout apply` changes to that.", LayoutText(best), phrase.FormatSize(best.Total))
	}
	return facts, warnings
}

func awaitedPeersText(st adminapi.Status) string {
	return fmt.Sprintf("the new cluster serves S3 once all %d peers have joined, and it has chosen between a code and copies", st.AwaitedPeers)
}
