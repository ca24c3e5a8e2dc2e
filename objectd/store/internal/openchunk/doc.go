// Package openchunk writes the content of chunks, from their reservation until their seal is queued.
//
// A Chunk takes its frames in order and computes their checksums. It writes them through the page cache, or directly.
// The log makes the content durable.
package openchunk
