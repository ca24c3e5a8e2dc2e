package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/wiring"
	"catena/master/state"
)

// Files of a data directory.
const (
	// pendingFile has the state from a backup until the restore has ended.
	pendingFile = "restore"
	// planFile has the plan of `catena recover` until the restore has ended.
	planFile = "restore-plan"
	// recoveryFile has the highest recovery number that the node has accepted.
	recoveryFile = "recovery"
)

// FileNames returns the names of the files that this package writes to a data directory.
func FileNames() []string { return []string{pendingFile, planFile, recoveryFile} }

func pendingKind() dirfile.Kind  { return dirfile.Kind{Name: "restore", Version: 1} }
func recoveryKind() dirfile.Kind { return dirfile.Kind{Name: "recovery", Version: 1} }

type recoveryBody struct {
	Recovery uint32 `json:"recovery"`
}

// Load reads the restore state from the directories. It skips unreadable files, because one bad disk must not prevent a start.
func Load(set *datadir.Set, log *slog.Logger) wiring.Recovery {
	r := wiring.Recovery{
		Save: func(n uint32) error { return saveRecovery(set.FS(), set.Dirs(), n) },
		Done: func() error { return remove(set.FS(), set.Dirs(), pendingFile, planFile) },
	}
	var damaged []string
	for _, dir := range set.Dirs() {
		n, errNumber := readRecovery(set.FS(), dir)
		if errors.Is(errNumber, dirfile.ErrDamaged) {
			damaged = append(damaged, dir)
		}
		st, errState := readPending(set.FS(), dir)
		if r.Number = max(r.Number, n); st != nil && (r.Backup == nil || st.Version > r.Backup.Version) {
			r.Backup = st
		}
		for _, err := range []error{errNumber, errState} {
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				log.Warn("cannot read a file about a restore of the masters", "dir", dir, "err", err)
			}
		}
	}
	if r.Backup != nil {
		update(r.Backup, set.Record())
	}
	for _, dir := range damaged {
		if r.Number > 0 {
			_ = saveRecovery(set.FS(), []string{dir}, r.Number) // the scrub reports a file that stays damaged
		}
	}
	plan, err := ReadPlan(set.FS(), set.Dirs(), set.Record())
	if err != nil {
		log.Warn("cannot read the plan of a recovery; if the server does not start, run `catena recover` again", "err", err)
	}
	if plan != nil {
		plan.AddTo(&r)
	}
	return r
}

// update adds to a backup what the directories know to be gone for good. The restored masters then remove such stores again.
func update(backup *state.State, rec datadir.Record) {
	backup.ApplyRetirements(rec.RetiredCoding())
	for _, s := range rec.Stores {
		if old := backup.Store(s.ID); s.Removed && old != nil {
			old.Intent = chain.IntentRemove
		}
	}
}

func readRecovery(fsys dirfile.FS, dir string) (uint32, error) {
	var b recoveryBody
	_, body, err := dirfile.Read(fsys, dir, recoveryFile, recoveryKind())
	if err == nil {
		err = json.Unmarshal(body, &b)
	}
	return b.Recovery, err
}

// saveRecovery writes a recovery number to all directories. It returns after the first successful write, because
// another disk may hang.
func saveRecovery(fsys dirfile.FS, dirs []string, n uint32) error {
	body, _ := json.Marshal(recoveryBody{n}) // cannot fail
	results := make(chan error, len(dirs))
	for _, dir := range dirs {
		go func() { results <- dirfile.Write(fsys, dir, recoveryFile, recoveryKind(), body, 0o600) }()
	}
	errs := []error{errors.New("no directory can store it")}
	for range dirs {
		err := <-results
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func readPending(fsys dirfile.FS, dir string) (*state.State, error) {
	_, body, err := dirfile.Read(fsys, dir, pendingFile, pendingKind())
	if err == nil {
		body, err = decompress(body)
	}
	if err != nil {
		return nil, err
	}
	return decodeState(body)
}

// writePending makes the next start with any of the directories restore the masters.
func writePending(fsys dirfile.FS, dirs []string, st *state.State) error {
	snapshot, err := st.EncodeSnapshot()
	if err != nil {
		return err
	}
	body := compress(snapshot)
	for _, dir := range dirs {
		if err := dirfile.Write(fsys, dir, pendingFile, pendingKind(), body, 0o600); err != nil {
			return fmt.Errorf("directory %s: %w", dir, err)
		}
	}
	return remove(fsys, dirs, planFile) // it would take precedence
}

// remove removes some files from all directories. They may be absent.
func remove(fsys dirfile.FS, dirs []string, names ...string) error {
	var errs []error
	for _, dir := range dirs {
		for _, name := range names {
			if err := fsys.Remove(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err, fsys.SyncDir(dir))
			}
		}
	}
	return errors.Join(errs...)
}
