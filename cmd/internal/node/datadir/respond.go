package datadir

import (
	"errors"
	"os"
	"sync"
	"time"

	"catena/cmd/internal/base/dirfile"
)

// findHanging calls Probe for all DIRs at the same time. It returns the errors by path.
func (c Config) findHanging(paths []string) map[string]error {
	hanging := map[string]error{}
	if c.Probe == nil {
		return hanging
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, p := range paths {
		all.Go(func() {
			if err := c.Probe(p); err != nil {
				mu.Lock()
				defer mu.Unlock()
				hanging[p] = err
			}
		})
	}
	all.Wait()
	return hanging
}

// Touch makes the disk of a DIR write and read, and returns once it has responded. It sets the
// modification time of the DIR to its present value, so it changes nothing that matters. It reads what Open reads
// next, because a disk may hang only when it reads.
func Touch(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	DirState{Path: dir}.readIdentity(dirfile.OS{}) // Open reports a file that cannot be read
	return errors.Join(os.Chtimes(dir, time.Time{}, info.ModTime()), f.Sync())
}
