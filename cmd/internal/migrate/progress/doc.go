// Package progress describes how far the migration of a bucket has come.
//
// `catena migrate` saves this document on the server, for `catena migrate status` and the console. It has no position:
// a migration resumes by comparing listings.
package progress
