package chain

// LogEnd describes the log of a tablet's member. With it, the masters compare two members that cannot reach each other.
type LogEnd struct {
	// Epoch and Seq are the position of the last entry.
	Epoch Epoch
	Seq   uint64
	// HeldLease is set if the member has held a lease since its start. It had its predecessor's log then, and a disk goes
	// back to an older image only between two starts.
	HeldLease bool
}

// Covers reports whether this member has every committed entry, provided that it or the other member does.
func (e LogEnd) Covers(other LogEnd) bool {
	return e.HeldLease || e.Seq >= other.Seq && !e.Epoch.Less(other.Epoch)
}
