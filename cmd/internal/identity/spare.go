package identity

import "catena/cmd/internal/dirfile"

// spareName is a second copy of the identity, in the same DIR. Other DIRs cannot replace it: only a DIR's own record shows
// whether it is an older copy of its store.
const spareName = FileName + ".spare"

// writeWithSpare writes the identity of a DIR, and then its spare. held must be a heldFS.
func writeWithSpare(held dirfile.FS, dir string, f File) error {
	if err := writeIdentity(held, dir, f); err != nil {
		return err
	}
	if body, err := f.Marshal(); err == nil && f.Record.Formed {
		_ = dirfile.Write(held, dir, spareName, fileKind(), body, 0o600) // restoreFromSpare refuses a stale spare
	}
	return nil
}

func (c Config) readSpare(dir string) (File, error) {
	_, body, err := dirfile.Read(c.FS, dir, spareName, fileKind())
	if err != nil {
		return File{}, err
	}
	return Unmarshal(body)
}
