// Package progress describes how far the migration of a bucket has come.
//
// `catena migrate` saves this document on the server, for `catena migrate status` and the console. It only informs:
// a migration resumes by comparing listings.
package progress
