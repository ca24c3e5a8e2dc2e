// Package standby pairs two sites, receives copies at the second one, and promotes it. DESIGN.md has the states and the reasons.
//
// A standby is a read-only Catena that follows another one, its source. The source adds a replication to each bucket, which sends
// the versions (package replicate). It also sends a catalog: all its buckets with their settings, its identities, named keys and
// targets.
//
// The standby trusts its source only to add. It hides what the source deletes or replaces, keeps that for a set time, and logs each
// state of the catalog. So a promotion, which makes the standby writable, can restore the state of an earlier time.
//
// The package also serves single replicas: buckets that receive copies at a site that is no standby.
//
// Each bucket that receives copies has a run, a random number that each write must name. The directory of identities has a writer
// for the same purpose. Changing them fences the previous writer: its requests in flight can no longer commit.
//
// Invariants:
//   - No request of the source frees bytes at a standby, or removes an entry of its catalog log.
//   - Each change that the source makes is conditional on the run of its bucket, or on the writer of the directory. A promotion
//     replaces both before it changes anything else.
//   - A bucket of a standby never accepts a client's write before the promotion has restored all buckets and identities.
package standby
