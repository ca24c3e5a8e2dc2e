// Package plan is the pure core of migration and replication. It merges the listings of a source and of its copy, and decides which
// versions of a key to copy. The target is the side that has the copies: this site in a migration, and the other in a replication.
//
// Its memory grows with the versions of one key, but not with the number of keys.
package plan
