// Package standby receives replicas, pairs two sites, and promotes a standby. DESIGN.md has the states and the reasons.
//
// At the source, a [Service] adds a replication to each bucket, and sends a catalog of buckets, identities and named keys. At the standby,
// it records each catalog in a history, puts it into effect, and frees what has been kept long enough.
//
// Invariants:
//   - No request of the source removes bytes, or an entry of the history, at a standby.
//   - Each change of a request is conditional on the pairing: on the run of its bucket, or on the writer of the directory. A promotion
//     replaces both before it changes anything else.
//   - A bucket of a standby never accepts a client's write before the promotion has restored all buckets and identities.
package standby
