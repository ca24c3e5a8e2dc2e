package iam

// Space quotas are fields of the account's record, so gateways learn of them as they do of keys. A bucket's quota is keyed by
// bucket name. Its owner therefore cannot escape it by deleting the bucket and creating it again.

// maxBucketQuotas keeps an account's record below maxRecordBytes.
const maxBucketQuotas = 2000

// SpaceLimits returns the quotas of the account with a canonical id and of one of its buckets, or 0 where there is none. It uses the
// cached snapshot, even after the grace period.
func (d *Directory) SpaceLimits(canonical, bucket string) (accountLimit, bucketLimit int64) {
	id := d.first.ID // saves each write of the first account the hash in AccountID
	if canonical != d.first.Canonical {
		id = AccountID(canonical)
	}
	e := d.state.Load().snapshot.ByID(id)
	if e == nil || e.Canonical != canonical {
		return 0, 0
	}
	return e.SpaceQuota, e.BucketQuotas[bucket]
}

// SetSpaceQuota sets the quota of an account's bucket, or of the whole account if bucket is empty. A limit of 0 removes it.
// It ignores the limits on the account's identities, which its root could exhaust.
func (tx *Tx) SetSpaceQuota(account, bucket string, limit int64) error {
	e, err := tx.findOwner(account, "")
	if err != nil {
		return err
	}
	if e.placeholder {
		return Errorf(UnmodifiableEntity, "The record of account %s is damaged. It can only be deleted.", e.Name)
	}
	e = e.Clone()
	switch {
	case bucket == "":
		e.SpaceQuota = limit
	case limit == 0:
		delete(e.BucketQuotas, bucket)
	default:
		e.BucketQuotas[bucket] = limit
	}
	if len(e.BucketQuotas) > maxBucketQuotas {
		return Errorf(LimitExceeded, "An account can have quotas for at most %d buckets.", maxBucketQuotas)
	}
	return tx.putUnchecked(e)
}
