// Package space allocates the space for chunks.
//
// A chunk occupies an extent of a chunk segment. Its space is reserved, then sealed, and
// unreferenced when the chunk is removed. Clones share an extent. Sealed space is not reused
// within the same use of a segment: it becomes free with the whole segment, when that has no
// live extents. The blocks of large removed chunks are returned to the file system earlier.
//
// The space is not durable. It begins with the counts of the chunks in the rows: see inherit.go.
package space
