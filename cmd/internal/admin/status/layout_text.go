package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file puts the masters' forecast into words. All commands that show or refuse a layout use it.

// LayoutAdviceOf converts the masters' advice. st supplies the names and sizes of the disks.
func LayoutAdviceOf(st adminapi.Status, a state.LayoutAdvice) adminapi.LayoutAdvice {
	return adminapi.LayoutAdvice{Present: ForecastOf(st, a.Present), Best: ForecastOf(st, a.Best), IsBetter: a.IsBetter}
}

// AllowForConversion returns the advice without an obstacle that a conversion may end, while that is the only work.
// Nor is another layout better then, because that obstacle may be the only reason.
func AllowForConversion(st adminapi.Status, a state.LayoutAdvice) state.LayoutAdvice {
	if o := a.Present.Obstacle; o == nil || !o.MayEndByConversion || !isOnlyConverting(st) {
		return a
	}
	a.Present.Obstacle, a.IsBetter = nil, false
	if o := a.Best.Obstacle; o != nil && o.MayEndByConversion {
		a.Best.Obstacle = nil
	}
	return a
}

// isOnlyConverting reports whether a change of the layout advances by itself, and no other repair needs room.
func isOnlyConverting(st adminapi.Status) bool {
	c := st.Coding
	switch {
	case c == nil || st.Full > 0:
		return false
	case (lacksRedundancy(st) || hasDiskAway(st)) && !isLeavingLostDisk(st):
		return false
	case c.Leaving != nil:
		return c.Leaving.Room == nil && !awaitsOnlyOperator(c.Leaving)
	}
	return c.MarkingBuckets > 0 && len(c.Waits) == 0
}

// isLeavingLostDisk reports whether disks are away, and a conversion does without all of them. That conversion is the repair.
func isLeavingLostDisk(st adminapi.Status) bool {
	isAwaited := func(s adminapi.Store) bool { return isAway(s) && s.Intent != adminapi.ActionRemove }
	return st.Coding.Leaving != nil && hasDiskAway(st) && !slices.ContainsFunc(StoresInUse(st.Stores), isAwaited)
}

// awaitsOnlyOperator reports whether a conversion has done all that it can do alone, and still cannot end. It frees no more room then.
func awaitsOnlyOperator(l *adminapi.Leaving) bool {
	hasWork := l.Versions.Objects > int64(len(l.Unreadable)) || !l.OldChunksUntil.IsZero()
	isHeld := len(l.Uploads) > 0 || l.AwaitsLoss || len(l.Unreadable) > 0
	return isHeld && !hasWork
}

// ForecastOf converts a forecast of the masters.
func ForecastOf(st adminapi.Status, o state.LayoutForecast) adminapi.LayoutForecast {
	out := adminapi.LayoutForecast{
		Code: o.Layout.Code, Copies: int(o.Layout.Factor), SSDs: o.Layout.SSDs, Total: o.Total, Free: o.Free, Survives: adminapi.Survival(o.Survives),
	}
	out.Unusable = map[string]int64{}
	for id, size := range o.Unusable {
		out.Unusable[id.String()] = size
	}
	if o.Obstacle != nil {
		out.Obstacle = obstacleOf(st, *o.Obstacle, o.Layout)
	}
	return out
}

func obstacleOf(st adminapi.Status, o state.Obstacle, l state.LayoutSpec) *adminapi.Obstacle {
	out := &adminapi.Obstacle{Kind: string(o.Kind), Has: o.Has, Needs: o.Needs}
	disk, space := "the new disk", (*adminapi.Space)(nil)
	if i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == o.Store.String() }); i >= 0 {
		out.Store, disk, space = st.Stores[i].ID, "disk "+diskPlace(st, st.Stores[i]), st.Stores[i].Space
	}
	switch o.Kind {
	case state.TooFewDisks:
		out.Cause = fmt.Sprintf("With %s, the files need %d disks, and only %d can take them.", l, o.Needs, o.Has)
		out.Remedy = "Add a disk with `catena store add NEW_DIR`, or see what `catena layout` offers for fewer disks."
	case state.DiskTooSmall:
		out.Has, out.Needs = diskSizes(space, o)
		out.Cause = phrase.Sentence(fmt.Sprintf("%s is too small: it has %s, and its share of the files needs a disk of %s",
			disk, phrase.FormatSize(out.Has), phrase.FormatSize(out.Needs)))
		out.Remedy = "Replace it with a larger disk, add another one, or delete files."
	case state.NoRoom:
		out.Cause = fmt.Sprintf("The files take %s, but placing them on these disks with %s works only up to about %s.", phrase.FormatSize(o.Needs), l, phrase.FormatSize(o.Has))
		out.Remedy = "Add a disk with `catena store add NEW_DIR`, or delete files."
	case state.DiskAway:
		out.Cause = phrase.Sentence(disk + " does not work, and the layout needs it")
		out.Remedy = "Bring it back, replace it, or see what `catena layout --without DISK` offers."
	default:
		out.Cause = "The disks with room cannot take the missing copies without putting too many on one host."
		out.Remedy = "Add a disk to the host that lacks one, or add a host."
		if len(st.Nodes) <= 1 { // only room can be lacking, even without any files
			out.Cause = fmt.Sprintf("With %s, the files need more disks that are large enough.", l)
			out.Remedy = "Add a larger disk with `catena store add NEW_DIR`, or see what `catena layout` offers with a lower `--survive N`."
		}
	}
	return out
}

// diskSizes returns the size of a disk that is too small, and the size that would do. space is nil if it is unknown.
// The file system and the store's reserve take a part of each disk, which grows with its size. A new store also opens its segments.
func diskSizes(space *adminapi.Space, o state.Obstacle) (has, needs int64) {
	has = o.Has
	if space != nil {
		has = max(has, space.Total)
	}
	lacking := o.Needs - o.Has
	return has, has + lacking + max(lacking/8, 256<<20)
}

// LayoutText names how large objects are stored, such as "the code 4+2" or "3 copies".
func LayoutText(o adminapi.LayoutForecast) string {
	text := state.LayoutSpec{Code: o.Code, Factor: uint8(o.Copies)}.String()
	if o.SSDs == chain.SSDsForIndex {
		text += " on the hard disks"
	}
	return text
}

// SurvivalText describes the losses that the files survive, such as "the loss of any 2 disks, or of one host".
func SurvivalText(s adminapi.Survival) string {
	text := fmt.Sprintf("the loss of any %d disks", s.Disks)
	switch s.Disks {
	case 0:
		return "no loss of a disk"
	case 1:
		text = "the loss of any one disk"
	}
	if s.Host {
		text += ", or of one host"
	}
	return text
}

// ForecastText describes a layout, what fits, and what may be lost.
func ForecastText(o adminapi.LayoutForecast) string {
	text := fmt.Sprintf("%s, with room for about %s of large files, of %s in all. The files survive %s.",
		LayoutText(o), phrase.FormatSize(o.Free), phrase.FormatSize(o.Total), SurvivalText(o.Survives))
	var stops []string
	if s := o.Survives; s.ServingDisks < s.Disks {
		stops = append(stops, phrase.CountOf(s.ServingDisks+1, "disk"))
	}
	if o.Survives.Host && !o.Survives.ServingHost {
		stops = append(stops, "a host")
	}
	if len(stops) > 0 {
		text += " After the loss of " + strings.Join(stops, " or of ") + ", `catena recover` may be needed to serve them."
	}
	return text
}

// Afterwards returns a line with the forecast after a change, or none if that is unknown.
func Afterwards(o *adminapi.LayoutForecast) []string {
	switch {
	case o == nil:
		return nil
	case o.Obstacle != nil:
		return []string{"The work cannot end yet. " + o.Obstacle.Cause + " " + o.Obstacle.Remedy}
	}
	return []string{"Afterwards: " + ForecastText(*o)}
}

// DiskArgument returns a name of a disk that commands accept.
func DiskArgument(st adminapi.Status, s adminapi.Store) string {
	if s.Path == "" || s.State == "replaced" {
		return fmt.Sprintf("%.8s", s.ID)
	}
	return Location(st, s)
}

// MoveLeft describes what is left of a change of the layout, apart from missing copies. It returns "" once that has ended.
func MoveLeft(st adminapi.Status) string {
	c := cmp.Or(st.Coding, &adminapi.Coding{})
	switch {
	case c.Leaving != nil && c.Leaving.Versions.Objects > 0:
		return phrase.FormatSize(c.Leaving.Versions.Bytes) + " of files are left to convert"
	case c.MarkingBuckets > 0 && c.Objects != nil && c.Objects.ToCode.Objects > 0:
		return phrase.FormatSize(c.Objects.ToCode.Bytes) + " of files are left to convert"
	case c.MarkingBuckets > 0:
		return "the files of " + phrase.CountOf(c.MarkingBuckets, "bucket") + " are being converted"
	case c.Leaving != nil:
		return fmt.Sprintf("the code %s is being left", c.Leaving.Codes[0])
	}
	for _, s := range st.Stores {
		if s.Deleting || s.Intent == adminapi.ActionRemove && !s.Removed && s.Serves() && !st.Paused {
			return "disk " + DiskArgument(st, s) + " is being removed"
		}
	}
	return ""
}

// MoveWaits returns sentences on what holds up a conversion.
func MoveWaits(st adminapi.Status) (lines []string) {
	for _, f := range conversionFindings(st) {
		lines = slices.Concat(lines, f.Lines, f.Details)
	}
	return lines
}
