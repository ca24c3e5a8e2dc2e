package vfs

// Uncached is a file system whose Open drops the file from the page cache, so that reads reach the
// disk. On hosts that do not support this, they may be served from the cache.
type Uncached struct{ FS }

// Open implements FS.
func (u Uncached) Open(name string) (File, error) {
	f, err := u.FS.Open(name)
	if err != nil {
		return nil, err
	}
	f.Uncache(0, 0)
	return f, nil
}

// Direct is a file whose ReadAt bypasses the page cache.
type Direct struct{ File }

// ReadAt implements File.
func (d Direct) ReadAt(p []byte, off int64) (int, error) { return d.ReadDirect(p, off) }
