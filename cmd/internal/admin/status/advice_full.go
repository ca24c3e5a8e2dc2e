package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
	"catena/objectd/store"
)

// This file has the advice about a full disk.

const (
	// minReserve is the reserved space below which the log and the masters may fail. The reserve shrinks when other files take it.
	minReserve = 16 << 20
	// enoughRoom is the free space that a full store should get back before the advice stops asking for more deletions.
	enoughRoom = store.DefaultSegmentSize + chain.MaxChunk
)

// fullAdvice prefers the ways to make room that delete nothing.
func (s *subject) fullAdvice() (f Finding) {
	sp, total, neighbours := s.api.Space, s.views.total(), s.onSameDevice()
	needed, releasing, hasObjects := max(-s.view.Free, 0)+enoughRoom, int64(0), sp == nil
	for _, o := range neighbours {
		releasing += o.Space.Releasing
		hasObjects = hasObjects || o.Replicas+o.Leftover+o.Space.Quarantined > 0
	}
	withRoom := filter(s.st.Stores, func(o adminapi.Store) bool { return o.Serves() && !o.Full })
	drained := filter(withRoom, func(o adminapi.Store) bool { return o.Intent != "" })
	isOutage := withoutPositions(s.st).Unwritable > 0
	switch {
	case hasRoomAgain(s.api):
		return Finding{Step: "Wait 10 seconds: space has just been freed.", EndsByItself: true}
	case s.view.LacksInodes:
		return Finding{Step: "Move other programs' files off the disk: it has too few free inodes, as `df -i` shows."}
	case lacksReserve(sp):
		f.Step = "Stop whatever fills the disk, and free some space at once, or even deletes can stop. Leave the files in Catena's directories alone."
		f.Lines = nonEmpty(s.otherFilesText())
	case total.Freeing, total.Inflight > enoughRoom:
		f.Step = "Look again in a minute, before you delete anything: deleted files or running uploads are giving space back."
		f.Details = []string{"If this repeats, a client overwrites files faster than their space returns."}
	case !isOutage && releasing > needed && s.st.Releasing != nil:
		f.Step, f.EndsByItself = "Wait: deleted files will probably have freed enough space by "+timeText(s.st.Releasing.Until)+".", true
	case len(drained) > 0 && s.api.Intent == "":
		f.Step, f.Command = "Use the drained disk again, which has room.", fmt.Sprintf("catena store drain --cancel %.8s", drained[0].ID)
	case s.otherFilesText() != "":
		f.Step = s.otherFilesText()
	case !hasObjects:
		f.Step = fmt.Sprintf("Replace it with a larger disk: it lacks %s before it can take any file. Deleting files from buckets frees nothing here.",
			phrase.FormatSize(needed+state.MinFreeAfterCopy))
	case s.masters.Balanced && s.api.Leftover == 0 && len(withRoom) > len(drained):
		f = s.deleteAdvice("Replace it with a larger disk, or delete files from buckets.", releasing)
		f.Details = append(f.Details, "No more of its files can move to the disks with room. You can also stop the server, and copy its directory to a larger disk.")
		if s.api.Intent == "" && len(withRoom)-len(drained) >= disksNeeded(s.st) {
			f.Details = append(f.Details, "`catena store drain` moves those that fit elsewhere, even if more copies then share a disk or host.")
		}
	default:
		f = s.deleteAdvice(addOrDelete, releasing)
	}
	f.Lines = append(f.Lines, nonEmpty(s.quarantineText(), when(s.api.Replicas > 0, backlogText(s.st.Events)))...)
	return f
}

// deleteAdvice explains why a delete may seem to free nothing, so that nobody deletes more than is needed.
func (s *subject) deleteAdvice(step string, releasing int64) Finding {
	f := Finding{
		Step: step,
		Lines: nonEmpty(
			when(withoutPositions(s.st).Unwritable > 0, "Deletes can fail or free nothing while writes fail."),
			when(len(s.st.Nodes) > 0, "Deleted files free their space only after `--release-grace`, by default 15 minutes."),
			when(s.st.Feature >= chain.FeatureVersions, "In a bucket that keeps versions, only deleting the versions frees space."),
		),
		Details: []string{
			"`catena du` shows old versions and unfinished uploads, and `catena bucket abort-uploads` frees the space of the uploads.",
			"Files of up to 64KiB free space once about an eighth of them is deleted.",
		},
	}
	if releasing > 0 && s.st.Releasing != nil {
		f.Details = append(f.Details, fmt.Sprintf("Deleted files free up to %s by %s.", phrase.FormatSize(releasing), timeText(s.st.Releasing.Until)))
	}
	return f
}

// quarantineText describes the space that quarantined copies take, if there are any.
func (s *subject) quarantineText() string {
	if s.api.Space == nil || s.api.Space.Quarantined == 0 {
		return ""
	}
	how := "they are removed once all files have their copies"
	if s.masters.BelowFactor == 0 && hasAPI(s.st, s.api) { // otherwise the command is refused
		how = fmt.Sprintf("`catena quarantine drop --store %s` frees it now", s.api.ID)
	}
	return fmt.Sprintf("Quarantined copies take up to %s: %s.", phrase.FormatSize(s.api.Space.QuarantinedBytes), how)
}

// onSameDevice returns the stores that share the file system of this one, itself included.
func (s *subject) onSameDevice() []adminapi.Store {
	sp := s.api.Space
	return filter(s.st.Stores, func(o adminapi.Store) bool {
		return sp != nil && o.Space != nil && o.Host == s.api.Host && o.Space.Device == sp.Device && (sp.Device != "" || o.ID == s.api.ID)
	})
}

// otherFilesText returns the advice about files that belong to no store in use, or "" if they take little of the disk. They can
// include the directories of absent stores, whose sizes are not known. What the file system withholds belongs to no file.
func (s *subject) otherFilesText() string {
	sp := s.api.Space
	if sp == nil || sp.Total == 0 {
		return ""
	}
	size := sp.Total - sp.Withheld - sp.Free - sp.Kept + sp.FreeSegments // Free and Kept include only the store's own free segments
	for _, o := range s.onSameDevice() {
		size -= o.Space.Used + o.Space.FreeSegments
	}
	return when(size > sp.Total/10, "Other files take "+phrase.FormatSize(size)+" of its disk: move them elsewhere, except for directories of Catena.")
}

// hasRoomAgain reports whether a store that counts as full accepts new objects.
func hasRoomAgain(s adminapi.Store) bool { return s.Space != nil && s.Space.Free > enoughRoom }

// isFull reports whether chains refuse new objects, and will not accept them again within seconds.
func isFull(st adminapi.Status) bool {
	full := filter(st.Stores, func(s adminapi.Store) bool { return s.Full && s.Alive })
	return st.Full > 0 && (len(full) == 0 || slices.ContainsFunc(full, func(s adminapi.Store) bool { return !hasRoomAgain(s) }))
}

// lacksReserve reports whether a disk has almost no space left, even for deletes and small files. sp may be nil.
func lacksReserve(sp *adminapi.Space) bool {
	return sp != nil && sp.Total > 0 && (sp.Kept < minReserve || sp.LogWaits)
}
