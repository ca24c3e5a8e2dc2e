// Package counts keeps sums over the rows of chunks, in rows of their own. They are committed together, so that a start can read
// the sums instead of the chunks. ../../FORMAT.md describes them.
//
// A count is a cache. The store frees and overwrites nothing because of it before a scan of the chunks has given the same result.
package counts
