// Package replicate keeps copies of buckets at other sites and S3 services. It runs on each gateway. DESIGN.md has the reasons.
//
// A replication copies one bucket to one target. The target is a native one (another Catena, which gets all versions) or a foreign
// one (any S3 service, which gets the current version of each key).
//
// Each write to the bucket also commits a change row, which names the key. The rows that wait for one replication are its feed, and
// the replication is their subscriber. The pump (package events/pump) hands each key with rows to the replication's copier. The
// copier reads the key's current versions here, and makes the target agree. The pump then removes the rows. If the key keeps
// failing, the pump sets its rows aside as failed, and they are retried later.
//
// A comparison lists both sides, and queues each key that differs by adding a change row for it. A resync is a comparison that must
// end before the copy counts as complete, because the target may lack something that has no row. The first copy is a resync.
//
// A replication is held when the target may have newer data than this site, as after a recovery here. It then sends nothing. This
// is unrelated to the legal hold of an object, which the code always calls that.
//
// Invariants:
//   - A row is removed only after the target has confirmed the state that the key had after the row was written.
//   - Only a recorded deletion removes anything at a target. Absence from a listing does not, except at a standby, which only hides
//     it.
//   - A copy counts as complete only while no resync is due, and only up to the time of its oldest row.
//   - If a request may still take effect after its timeout, the copier checks its key again later.
//   - A held replication sends nothing until an operator agrees.
//   - A read-only site sends only to its standby.
package replicate
