package tablet

import "math"

// This file limits backlogs by the free space of their disks. See "Bounds" in DESIGN.md.

const (
	// A feed may take one of spareParts of the spare space. That shrinks with each row, so all feeds together leave the headroom.
	spareParts = 4
	// minSpaceBound is the room of a feed that is not stalled, however little space is spare.
	minSpaceBound = 1 << 20
	// maxBytesIfFull limits the rows of deletes that free too little, because these come out of the reserve of a full store.
	maxBytesIfFull = 32 << 20
	// rowCost is more than the space that the row of a delete takes.
	rowCost = 1 << 10
	// A feed is waiting if it has handled no row for waitingAfter, and stalled after stalledAfter. Between them lies time for a warning.
	waitingAfter = 60_000
	stalledAfter = 30 * 60_000

	deletions = Removals | ChangeMarker | ChangeExpireMarker
)

// Space is what a tail knows about the disks of its chain.
type Space struct {
	// Spare is as in index.Position.
	Spare        int64
	IsNearlyFull bool
	// HasHead reports whether the head's disk is among them.
	HasHead bool
}

// shareOf returns the bytes that a feed may take of the spare space, which is as in index.Position.
func shareOf(spare int64) int64 {
	if spare == 0 {
		return math.MaxInt64 / 2
	}
	return max(spare, 0) / spareParts
}

// hasWaited reports whether rows are pending, and none has left for a time.
func (b *backlogRow) hasWaited(now, ms int64) bool { return b.Rows > 0 && now-b.movedAt > ms }

// spaceBound returns the limit of Bytes for changes other than deletions. Deletions take no room from them, unless the feed is stalled.
func (b *backlogRow) spaceBound(spare, now int64) int64 {
	if b.hasWaited(now, stalledAfter) {
		return shareOf(spare)
	}
	return max(shareOf(spare), minSpaceBound) + b.deletionBytes
}

// hasSpace reports whether the disks admit another pending row for a change of a version.
func (x *eval) hasSpace(b *backlogRow, kind ChangeKind, o *Object) bool {
	freesEnough := kind&Removals != 0 && o.Size >= rowCost*int64(len(x.backlogs))
	switch {
	case kind&deletions == 0:
		return b.Bytes < b.spaceBound(x.at.Spare, x.time)
	case b.hasWaited(x.time, stalledAfter):
		return b.Bytes < max(shareOf(x.at.Spare), minSpaceBound)
	}
	return !x.at.IsFull || freesEnough || b.Bytes < maxBytesIfFull
}

// hasSpaceAside reports whether the disks admit another row that is set aside.
func (x *eval) hasSpaceAside(b *backlogRow) bool {
	return b.AsideBytes < max(shareOf(x.at.Spare), minSpaceBound)
}

// hasRoom reports whether a subscriber's own bound admits another row beside those that are counted. A comparison cannot tell
// a replica what was deleted, so its removals have twice the room.
func hasRoom(s *Subscriber, kind ChangeKind, rows, bytes int64) bool {
	maxRows, maxBytes := s.Bound()
	if s.IsReplica && kind&Removals != 0 {
		return rows/2 < maxRows && bytes/2 < maxBytes
	}
	return rows < maxRows && bytes < maxBytes
}

// describeSpace sets the fields of an item that depend on the disks. It warns of the bound that applies once the feed has stalled.
func (x *queryRun) describeSpace(it *BacklogItem, b *backlogRow) {
	spare, now := x.v.Space.Spare, max(x.v.Applied.Time, x.v.WallMs)
	if !x.v.Space.HasHead && shareOf(b.spare) < shareOf(spare) {
		spare = b.spare
	}
	it.SpaceBound = max(b.spaceBound(spare, now), 1)
	bytes := max(b.Bytes, b.AsideBytes)
	isBehind := b.hasWaited(now, waitingAfter) || bytes >= minSpaceBound/4
	it.LacksSpace = isBehind && (x.v.Space.IsNearlyFull || bytes >= shareOf(spare)/4)
}
