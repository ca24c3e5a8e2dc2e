// Package replica has the messages between two Catenas, and the client of the source. Package standby serves them.
//
// Versions travel as the imports of a migration, in the run that [Client.Open] returns. All other requests are a POST to the S3 port
// with a [Call], and return a [Reply].
package replica
