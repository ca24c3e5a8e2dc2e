package wiring

import (
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/objectd"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

// This file describes what the eraser waits for. docs/reference/admin-api.md lists the reasons.

func uploadWait(u objects.Upload) conversion.Wait {
	return conversion.Wait{Reason: "upload", Detail: fmt.Sprintf(
		"unencrypted multipart uploads, such as that of %q from %s: complete or abort them", u.Key, u.Initiated.UTC().Format(time.RFC3339))}
}

func releaseWait(due, now time.Time) conversion.Wait {
	if due.Before(now) {
		return conversion.Wait{Reason: "release_grace", Detail: "the removal of the old chunks, which long downloads and disks that are down delay"}
	}
	return conversion.Wait{Reason: "release_grace", Detail: "--release-grace, which keeps the old chunks for downloads in progress", Until: due}
}

func hostWait(m *chain.Map, id chain.NodeID, err error) conversion.Wait {
	name := fmt.Sprintf("node %.8s", id)
	if n := m.Node(id); n != nil {
		name += " on host " + n.Host
	}
	return conversion.Wait{Reason: "host", Detail: fmt.Sprintf("%s, which is down or has an older release (%v): start, upgrade or remove it", name, err)}
}

func storeWait(m *chain.Map, s chain.Store, state objectd.EraseState, quarantineGrace time.Duration) conversion.Wait {
	name := fmt.Sprintf("store %.8s", s.ID)
	if state.Dir != "" {
		name += " in " + state.Dir
	}
	if n := m.Node(s.Node); n != nil {
		name += " on host " + n.Host
	}
	w := conversion.Wait{Reason: string(state.Reason), Until: state.Until}
	switch state.Reason {
	case objectd.EraseFailed:
		w.Detail = fmt.Sprintf("%s, which does not work (%s): bring it back, or replace or remove it", name, state.Detail)
	case objectd.EraseFull:
		w.Detail = fmt.Sprintf("free space for %s, which is full: delete objects or add a disk", name)
	case objectd.EraseSetAside:
		w.Detail = fmt.Sprintf("you to delete the files that a repair of %s has set aside: %s", name, phrase.ShortList(state.Paths))
	case objectd.EraseFormer:
		w.Detail = fmt.Sprintf("%s to delete its former replica of chain %d, at most %s (--quarantine-grace) after that chain has all its members",
			name, state.Chain, quarantineGrace)
	case objectd.EraseJoining:
		w.Detail = fmt.Sprintf("%s to catch up with chain %d", name, state.Chain)
	case objectd.EraseQuarantined:
		w.Detail = fmt.Sprintf("%s to drop its quarantined copies of chain %d: `catena quarantine drop` does that sooner", name, state.Chain)
	case objectd.EraseOrphan:
		w.Detail = fmt.Sprintf("writes in progress to end, and the removal of chunks that interrupted ones have left on %s", name)
	default:
		w.Detail = name + " to check and rewrite its files"
		if state.Left > 0 {
			w.Detail += ", with " + phrase.FormatSize(state.Left) + " left"
		}
		if state.Detail != "" {
			w.Detail += "; last error: " + state.Detail
		}
	}
	return w
}

// withoutRepeats keeps the first of equal waits. All stores of a silent host have the same one.
func withoutRepeats(waits []conversion.Wait) (unique []conversion.Wait) {
	for _, w := range waits {
		if !slices.Contains(unique, w) {
			unique = append(unique, w)
		}
	}
	return unique
}
