package rule

import "fmt"

// HoldReason is why a replication is held: it sends nothing, because the target may have newer data than this site. The zero value
// stands for a recovery of this cluster. A legal hold of an object is something else.
type HoldReason struct {
	Cause string `json:"cause,omitempty"`
	// Key is the first key that was found to be newer at the target.
	Key string `json:"key,omitempty"`
}

// Values of HoldReason.Cause. They are stored, and String explains each.
const (
	HoldRolledBack  = "behind"
	HoldReplaced    = "replaced"
	HoldNewer       = "newer"
	HoldOtherBucket = "other bucket"
	HoldInherited   = "inherited"
	HoldRestored    = "returned"
)

// EndsWithAdd reports whether adding the target again ends the hold. It begins again if the target has newer objects.
func (h HoldReason) EndsWithAdd() bool { return h.Cause == HoldReplaced || h.Cause == HoldNewer }

// String returns a clause for the operator.
func (h HoldReason) String() string {
	switch h.Cause {
	case HoldRolledBack:
		return "the target has writes that this site does not know of: this site has started from an older copy, or a copy of it runs elsewhere"
	case HoldReplaced:
		return "another site has taken the target over, or this site has started from an older copy"
	case HoldNewer:
		return fmt.Sprintf("the target has objects that may be newer than those here, such as %q", h.Key)
	case HoldInherited:
		return "it was held before the change of sites, so the target may have objects that both sites lack"
	case HoldRestored:
		return "this site has returned to an earlier time, and the target may still have what was written after it"
	case HoldOtherBucket:
		return "the target has the copy of another or an earlier bucket, which this one would overwrite"
	}
	return "this cluster has been recovered or started from an older state, so the target may have objects that were lost here"
}
