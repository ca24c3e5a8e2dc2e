// Package replica has the messages between two Catenas, and the client of the source. Package standby serves them.
//
// A replica, here, is a bucket that receives the versions of a bucket at another site, and refuses all other writers. It is not a
// member of a chain. A single replica is one at a site that is no standby.
//
// Versions travel as the imports of a migration. Each import names the bucket's run, a random number that [Client.Open] returns,
// and that the target changes to shut out a writer. All other requests are a POST to the S3 port with a [Call], and return a
// [Reply].
package replica
