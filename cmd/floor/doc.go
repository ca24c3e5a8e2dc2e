// Command floor estimates the least that a request can cost with Catena's design on this machine. It is a server for
// `catena bench`, not for data: it checks no signature, and cannot restart.
//
//	go run ./cmd/floor -s3 127.0.0.1:9100 DIR
//
// It does only the work that the design requires, with the libraries that Catena uses:
//
//   - fasthttp parses the request, and two hashes stand for its signature.
//   - A body gets its MD5 and its CRC64NVME. The gateway and each of three replicas compute the CRC32C of a chunk.
//   - Each replica writes chunks directly, and syncs them before their records.
//   - Each replica syncs its log once for a group of records, and then applies their rows to Pebble in one batch.
//   - A write reads the old row first. It writes an op row, and a body row for a small object.
//   - Reads verify what they send.
//
// It has no protocol, leases, deadlines, limits or metrics. It never expires op rows or frees chunks. A PUT does not receive
// while it writes, so rates are comparable only with enough clients to keep the disk busy. Chunks below chain.LargeChunk are
// not comparable, because Catena writes them through the page cache.
//
// A calibration measures each step alone, with its data in the
// processor's cache. This server measures them together, beside the load generator.
package main
