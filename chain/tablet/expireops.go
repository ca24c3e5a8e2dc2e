package tablet

import "catena/chain/index"

// Writes delete expired op rows, so a tablet whose writes end would keep its last window: in memory, and in the work of each
// start. Ascending keys leave such a tablet behind at every split.

// expireBatch is the number of op rows that one ExpireOps deletes. Later writes delete a partial batch.
const expireBatch = 1000

// ExpireOps is a command that a head sends to itself, to delete expired op rows. It has no opID.
type ExpireOps struct{}

// Creates reports true, so that the entries leave the reserve of a full disk to the deletion of objects.
func (ExpireOps) Creates() bool { return true }

// NeedsExpireOps reports whether the tablet is idle and has a batch of op rows that are expired at a time.
// As in evaluateNew, none expires during a split.
func (m *Machine) NeedsExpireOps(wallMs int64) bool {
	at, ok := m.ops.expiryOf(expireBatch)
	return ok && at <= max(wallMs, m.time) && len(m.pending) == 0 && m.keys.Child == nil
}

// expireOps advances the tablet's time, which makes the head refuse the retries that it no longer recognizes. It advances no
// further than the batch needs, however wrong the clock is.
func (m *Machine) expireOps(at index.Position) index.Evaluation {
	time, _ := m.ops.expiryOf(expireBatch)
	time = max(time, m.time)
	rows := Rows{Deletes: m.ops.expired(time, expireBatch)}
	if !m.NeedsExpireOps(at.WallMs) || len(rows.Deletes) == 0 {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: "no op rows are due"}, 0)
	}
	return index.Evaluation{Entry: &index.Entry{Rev: m.rev + 1, Time: time, Body: encodeRows(&rows)}, Answer: Answer{Status: StatusOK}}
}
