package vfs

import "sync"

// Pebble scans and compacts its tables in reads of one block. The kernel reads only 128 KiB ahead of these by default, and
// a hard disk that also serves clients seeks for each such piece. So a long run of reads in a read-only file requests more.

const (
	// minScan is the length from which on a run of reads counts as a scan. A page of a listing is shorter.
	minScan = 512 << 10
	// maxScanAhead limits a request, which takes a hard disk 30 ms. Below that, it is as long as the run so far.
	maxScanAhead = 4 << 20
	// maxScanGap is how much a scan may skip, such as blocks that it finds in the cache.
	maxScanGap = 256 << 10
)

// scanAhead follows the reads of one file.
type scanAhead struct {
	mu sync.Mutex
	// The current run has read from start to end, and has requested the bytes up to requested.
	start, end, requested int64
}

// next records a read, and returns the range to request. That is empty unless a scan nears the end of its previous request.
func (s *scanAhead) next(off, n int64) (from, length int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if off < s.end || off > s.end+maxScanGap {
		s.start, s.requested = off, 0
	}
	s.end = off + n
	length = min(s.end-s.start, maxScanAhead)
	if length < minScan || s.requested-s.end > length/2 {
		return 0, 0
	}
	from = max(s.requested, s.end)
	s.requested = from + length
	return from, length
}
