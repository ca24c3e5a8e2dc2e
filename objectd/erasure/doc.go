// Package erasure turns a chunk into shards, and restores a shard from the others. It also checks that shards agree.
//
// Data shard j holds the bytes of the chunk from j times the shard size on, and zeros after the chunk's end. So a range of a chunk
// is a range of one or two shards. The same range of any K other shards restores it.
//
// The parity is that of github.com/klauspost/reedsolomon with its default matrix. It is part of the on-disk format, so it must never change.
package erasure
