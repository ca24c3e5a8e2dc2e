// Package foreign keeps the current version of each key at any S3 store, with its metadata, tags and lock.
//
// It never names a version of the target, and never shortens a retention there.
package foreign
