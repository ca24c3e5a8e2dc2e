package objectd

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/store"
)

// The digest of the log covers payloads, so the core cannot recover a pending entry whose payload is damaged. Usually the
// replica leaves its chain and is filled from the others. The sole member of a chain has no others, but it commits every
// entry that is on its disk. So the driver salvages its log: it applies the entries up to the last damaged one, and starts
// the core after them. The row keeps the payload's original checksum, so reads of it fail.
//
// Each entry records the digest of the log before it, so the successor supplies the missing digest. Without a successor,
// the log continues with a substitute. A former member that has the intact entry cannot reproduce that digest, so
// it is filled again like any diverged replica.

// commitsAlone reports whether a replica commits all entries on its disk without any other. Both its own state and the newest
// configuration must show that, because either may be ahead of the other.
func commitsAlone(self chain.ReplicaID, found *index.Recovered, newest chain.Config) bool {
	isSole := func(c *chain.Config) bool { return len(c.Serving) == 1 && c.Head() == self && c.Writable() }
	st := found.State
	return st != nil && isSole(&st.Config) && isSole(&newest) && st.CommitPath.IsZero() &&
		!st.Installing && found.Applied.Seq >= st.SnapshotAt.Seq
}

// substituteDigest returns the digest after an entry whose payload is unknown. It does not depend on the bytes that were
// read, so a later start recognizes it even if the payload is intact again.
func substituteDigest(e *index.Entry) uint64 {
	without := *e
	without.Payload = nil
	return without.DigestAfter()
}

// wasSalvaged reports whether the log continued with a substitute after an entry. after is the recorded digest.
func wasSalvaged(e *index.Entry, after uint64) bool {
	return len(e.Payload) > 0 && after == substituteDigest(e)
}

// salvagePositions returns the position after each pending entry, up to the last one whose digest the core cannot
// reproduce. damaged has the seqs of the entries with damaged payloads.
func salvagePositions(found *index.Recovered, damaged []uint64) ([]index.Applied, error) {
	var positions []index.Applied
	at, needed := found.Applied, 0
	for i, e := range found.Entries {
		if e.PrevSeq != at.Seq || e.PrevEpoch != at.Epoch || e.Digest != at.Digest {
			return nil, fmt.Errorf("%w: entry %s/%d does not continue the log", store.ErrDamaged, e.Epoch, e.Seq)
		}
		at = e.PositionAfter()
		isDamaged, isLast := slices.Contains(damaged, e.Seq), i+1 == len(found.Entries)
		switch {
		case isDamaged && isLast:
			at.Digest, needed = substituteDigest(e), i+1
		case !isLast && (isDamaged || wasSalvaged(e, found.Entries[i+1].Digest)):
			at.Digest, needed = found.Entries[i+1].Digest, i+1
		}
		positions = append(positions, at)
	}
	return positions[:needed], nil
}

// retainsSalvaged reports whether one of the retained entries was salvaged at an earlier start.
func retainsSalvaged(found *index.Recovered) bool {
	after := found.Applied.Digest
	for _, e := range slices.Backward(found.Retained) {
		if wasSalvaged(e, after) {
			return true
		}
		after = e.Digest
	}
	return false
}

// planSalvage decides which entries salvage applies. It returns an error if the replica cannot continue.
func (r *indexReplica) planSalvage(rec store.Recovered) (err error) {
	if retainsSalvaged(&r.found) {
		r.found.Retained = nil
	}
	if !commitsAlone(r.addr.replica, &r.found, r.node.chainConfig(r.addr.chain)) {
		return rec.Err
	}
	if r.salvagePlan, err = salvagePositions(&r.found, rec.DamagedEntries); err != nil {
		return err
	}
	r.reportDamage(rec.Err)
	return nil
}

// salvage applies the entries that planSalvage chose, and removes them from found.
func (r *indexReplica) salvage() error {
	for _, after := range r.salvagePlan {
		if err := r.apply(index.Apply{Entry: r.found.Entries[0], After: after}); err != nil {
			return err
		}
		r.found.Applied, r.found.Entries, r.found.Retained = after, r.found.Entries[1:], nil
	}
	r.salvagePlan = nil
	return nil
}
