package iam

import "catena/s3api/policy"

// These limits bound the memory of a gateway. A change that does not enlarge an entity always passes.
const (
	maxRecordBytes  = 192 << 10
	maxAccountBytes = 64 << 20
)

// checkQuotas returns an error if the account has no room for a decoded entity.
func (tx *Tx) checkQuotas(e *Entity) error {
	old := tx.ByID(e.ID)
	if old == nil {
		if quota := e.Kind.Quota(); tx.Count(e.Kind, e.Account) >= quota {
			return Errorf(LimitExceeded, "Cannot exceed quota for entities of type %s: %d.", e.Kind, quota)
		}
		old = &Entity{}
	}
	used := tx.accountBytes(e.Account) + tx.get("parsed/"+e.Account).count
	switch growth := e.chargedSize() - old.chargedSize(); {
	case e.size > max(old.size, maxRecordBytes):
		return Errorf(LimitExceeded, "The %s with its policies and tags would exceed %d bytes.", e.Kind, maxRecordBytes)
	case growth > 0 && used+growth > maxAccountBytes:
		return Errorf(LimitExceeded, "The identities and policies of the account would exceed %d bytes of memory.", maxAccountBytes)
	}
	return nil
}

// chargedSize returns how much of maxAccountBytes the entity uses.
func (e *Entity) chargedSize() int { return e.size + e.parsedSize }

// largestOtherVersion returns the largest parsed size among the versions that are not in force. A managed
// policy reserves that much, so a full account can still switch to a stricter version.
func (e *Entity) largestOtherVersion() (size int) {
	for _, v := range e.Versions {
		if v.Number != e.DefaultVersion {
			p, _ := policy.Parse(v.Document, policy.IdentityPolicy) // an invalid version needs no memory
			size = max(size, p.Size())
		}
	}
	return size
}
