package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// AddCapacity adds to a merged status the masters' forecast, and how much fits. advice may be nil.
func AddCapacity(st *adminapi.Status, advice *state.LayoutAdvice, views *ClusterView) {
	if advice == nil {
		return
	}
	l := LayoutAdviceOf(*st, AllowForConversion(*st, *advice))
	if o := l.Present.Obstacle; o != nil && isBeyondRebuild(*st, o) {
		o.Cause, o.Remedy = "The repair cannot rebuild what cannot be read.", "`catena status` names what is missing."
	}
	u := &adminapi.Usable{Total: l.Present.Total, Free: l.Present.Free, Code: l.Present.Code, Copies: l.Present.Copies}
	u.Copies = max(min(u.Copies, countUsable(st.Stores)), 1)
	st.Layout, st.Usable = &l, u
	if st.Coding != nil && slices.Contains(st.Coding.Unwritable, u.Code) && hasDiskAway(*st) {
		u.Code = chain.Code{} // new objects get copies until the disk returns or is replaced
	}
	if st.Full >= withoutPositions(*st).Chains && isFull(*st) {
		u.Free = 0 // all chains refuse new objects, whatever room the other stores have
	}
	prefersCopies := st.Coding != nil && !st.Coding.IsDefault && st.Coding.Leaving == nil
	for _, v := range views.Nodes {
		prefersCopies = prefersCopies || v.CodedOff
	}
	gain := l.Best.Total - l.Present.Total
	if l.IsBetter && !l.Best.Code.IsZero() && gain >= l.Present.Total/10 && !prefersCopies && !hasDiskAway(*st) && l.Present.Obstacle == nil {
		u.Better = &adminapi.BetterCode{Code: l.Best.Code, Gain: gain, Commands: nonEmpty(when(st.Feature < chain.FeatureLayouts, "catena upgrade"), "catena layout apply")}
	}
}

// UsableText describes how much fits.
func UsableText(u adminapi.Usable) string {
	room, how := "room for about "+phrase.FormatSize(u.Free)+" of", "in "+copiesText(u.Copies)
	if u.Free == 0 {
		room = "no room for"
	}
	if !u.Code.IsZero() {
		how = "with the code " + u.Code.String()
	}
	return fmt.Sprintf("%s large files %s, of %s in all", room, how, phrase.FormatSize(u.Total))
}

// addRoomWaits adds a line for each store whose space holds up conversions.
func addRoomWaits(st *adminapi.Status, views *ClusterView) {
	for _, s := range st.Stores {
		var lacking int64
		for _, v := range views.Nodes {
			if v.Shortage != nil && v.Shortage.Store.String() == s.ID {
				lacking = v.Shortage.Needed - v.Shortage.Free
			}
		}
		if lacking > 0 && st.Coding != nil {
			st.Coding.Waits = append(st.Coding.Waits, roomText(*st, s, lacking))
		}
	}
}

// roomOnDisk begins the result of roomText.
const roomOnDisk = "the room on disk"

// roomText describes the space that a conversion lacks on a store, and how it gets more.
func roomText(st adminapi.Status, s adminapi.Store, lacking int64) string {
	outlook := "add a disk, replace this one with a larger one, or delete files"
	switch {
	case s.Space != nil && s.Space.Releasing > 0 && st.Releasing != nil:
		outlook = fmt.Sprintf("old data frees up to %s there by %s", phrase.FormatSize(s.Space.Releasing), timeText(st.Releasing.Until))
	case st.Paused:
		outlook = "`catena plan resume` lets files move to emptier disks"
	case MovesLeft(st) > 0:
		outlook = "files are moving between disks, which may make room"
	}
	return fmt.Sprintf("%s %s, which needs %s more so that clients can still write; %s", roomOnDisk, diskPlace(st, s), phrase.FormatSize(lacking), outlook)
}

// isBeyondRebuild reports whether the masters find no place for data because none of it can be read. No new disk helps with that.
func isBeyondRebuild(st adminapi.Status, o *adminapi.Obstacle) bool {
	return o.Kind == string(state.NoPlace) && hasUnreadable(st)
}
