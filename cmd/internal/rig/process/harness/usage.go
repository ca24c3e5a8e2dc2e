package harness

import (
	"fmt"
	"os"
	"strings"
)

// PeakMemory returns the peak resident memory of the process, in bytes, since its start or the last
// ResetPeakMemory. It works only on Linux, and only if the command in Options.Wrap has replaced
// itself with the server (exec).
func (s *Server) PeakMemory() (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	if err != nil {
		return 0, fmt.Errorf("harness: memory of the server: %w", err)
	}
	return peakMemory(string(b))
}

// peakMemory parses VmHWM, which is in KiB.
func peakMemory(status string) (int64, error) {
	_, rest, _ := strings.Cut(status, "\nVmHWM:")
	var kib int64
	if _, err := fmt.Sscanf(rest, "%d kB", &kib); err != nil {
		return 0, fmt.Errorf("harness: memory of the server: no VmHWM: %w", err)
	}
	return kib << 10, nil
}

// ResetPeakMemory resets the peak to the current resident memory.
func (s *Server) ResetPeakMemory() error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.Pid()), []byte("5"), 0)
}

// BytesRead returns the bytes that the process has read since its start, from cached files, disks and sockets.
func (s *Server) BytesRead() (n int64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.Pid()))
	if err == nil {
		_, err = fmt.Sscanf(string(b), "rchar: %d", &n)
	}
	return n, err
}
