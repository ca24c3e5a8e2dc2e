// Package carry brings everything but the objects from the source of a migration: the settings of its buckets, and the identities of
// a MinIO or another Catena.
//
// Each call compares both sides, so it can be repeated and needs no state. It sends the source only GET requests. A setting counts as
// absent only if the source answers that it is not set.
package carry
