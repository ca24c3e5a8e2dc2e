package folder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"catena/objectd/disksort"
	"catena/objectd/vfs"
)

// scratchName is the directory for unfinished files.
const scratchName = workName + "/tmp"

// maxPending is the number of entries that may wait for their syncs. File systems commit concurrent syncs together.
const maxPending = 64

// Config configures a Folder.
type Config struct {
	// Path is created if it does not exist.
	Path string
	// Protected has directories in which nothing may be written.
	Protected []string
	// SortBytes is disksort.Config.Memory.
	SortBytes int
	// Recorded is called for each entry of the manifest, in another goroutine.
	Recorded func(*Entry)
}

// Folder is the target of an export. It is not safe for concurrent use.
type Folder struct {
	path string
	fs   vfs.FS
	root *os.Root
	// sortBytes is that of the Config.
	sortBytes int
	// dir is the locked folder, and open has the open journals.
	dir  *os.File
	open []*os.File
	// hasManifest is set if an earlier run has finished.
	hasManifest bool
	// earlier has the journals of earlier runs, the latest first.
	earlier []*journalReader
	// files counts the calls of Create.
	files int

	// queue leads to the goroutine of commitAll, which owns the fields below until it closes done. It cancels failure after an error.
	queue       chan pending
	done        chan struct{}
	failure     context.Context
	placer      placer
	journal     *journalWriter
	journalName string
	recorded    func(*Entry)
}

// pending is an entry on its way to the journal.
type pending struct {
	entry Entry
	// target is nil if there is nothing to place. file is the present path of its file, if it has one.
	target *Target
	file   string
	// synced has the result of the sync of a new file, and is nil for others.
	synced chan error
}

// Open locks a folder. Until Begin, only Scratch and Close may be called, and the manifest of an earlier run stays.
func Open(cfg Config) (*Folder, error) {
	f := &Folder{path: cfg.Path, fs: vfs.NewOS(), sortBytes: cfg.SortBytes, recorded: cfg.Recorded}
	for _, dir := range cfg.Protected {
		if info, err := os.Stat(dir); err == nil { // nothing can be written to the others
			f.placer.avoided = append(f.placer.avoided, info)
		}
	}
	if err := f.prepare(); err != nil {
		f.closeFiles()
		return nil, err
	}
	return f, nil
}

func (f *Folder) prepare() (err error) {
	if err := f.checkOutside(); err != nil {
		return err
	}
	if err := os.MkdirAll(f.path, 0o700); err != nil {
		return err
	}
	if f.root, err = os.OpenRoot(f.path); err != nil {
		return err
	}
	f.placer.tree = f.root
	if err := f.lock(); err != nil {
		return err
	}
	if f.hasManifest, err = f.checkManifest(); err != nil {
		return err
	}
	return f.makeWorkDirs()
}

// Begin begins a run.
func (f *Folder) Begin() error {
	next, err := f.openEarlier()
	if err != nil {
		return err
	}
	f.journalName = journalPath(next)
	file, err := f.root.OpenFile(f.journalName, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	f.open = append(f.open, file)
	if f.journal, err = newJournalWriter(file); err != nil {
		return err
	}
	failure, fail := context.WithCancelCause(context.Background())
	f.queue, f.done, f.failure = make(chan pending, maxPending), make(chan struct{}), failure
	go f.commitAll(f.queue, fail)
	return nil
}

// checkOutside refuses a folder in a protected directory. It makes f.path absolute, and resolves the part that exists.
func (f *Folder) checkOutside() error {
	existing, err := filepath.Abs(f.path)
	if err != nil {
		return err
	}
	rest := ""
	for {
		resolved, err := filepath.EvalSymlinks(existing)
		if err == nil {
			existing = resolved
			break
		}
		existing, rest = filepath.Dir(existing), filepath.Join(filepath.Base(existing), rest)
	}
	for dir := existing; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && f.placer.avoids(info) {
			return fmt.Errorf("%s is in the data directory %s, which an export must not change: choose a folder on another disk", f.path, dir)
		}
	}
	f.path = filepath.Join(existing, rest)
	return nil
}

// lock ignores file systems that have no locks.
func (f *Folder) lock() (err error) {
	if f.dir, err = f.root.Open("."); err != nil {
		return err
	}
	if err := unix.Flock(int(f.dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("%s is in use by another export, or by a server", f.path)
	}
	return nil
}

func (f *Folder) makeWorkDirs() error {
	if err := f.root.Mkdir(workName, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("write to %s: %w", f.path, err)
	}
	if info, err := f.root.Lstat(workName); err != nil || !info.IsDir() {
		return fmt.Errorf("%s is in the way: move it, or choose another folder", filepath.Join(f.path, workName))
	}
	if err := f.root.RemoveAll(scratchName); err != nil {
		return err
	}
	return f.root.Mkdir(scratchName, 0o700)
}

// Scratch returns a directory for temporary files, whose names must not be numbers.
func (f *Folder) Scratch() string { return filepath.Join(f.path, scratchName) }

// SortConfig returns the configuration for a sort in the scratch directory.
func (f *Folder) SortConfig() disksort.Config {
	return disksort.Config{FS: f.fs, Dir: f.Scratch(), Memory: f.sortBytes}
}

// Record adds an entry to the manifest as it is. Like Add, Move and MakeDir, it may return before that is done, and returns the
// error of an earlier call.
func (f *Folder) Record(e Entry) error { return f.enqueue(pending{entry: e}) }

// Add syncs a file, gives it its name, and records it.
func (f *Folder) Add(e Entry, file *File, t Target) error {
	p := pending{entry: e, target: &t, file: file.name, synced: make(chan error, 1)}
	go func() {
		_ = f.root.Chtimes(file.name, time.Time{}, e.Modified) // not all file systems allow it, and the manifest has the time too
		p.synced <- errors.Join(file.file.Sync(), file.file.Close())
	}()
	return f.enqueue(p)
}

// Move moves the file of an earlier run, and records it.
func (f *Folder) Move(e Entry, t Target) error {
	e.IsMoved = true
	return f.enqueue(pending{entry: e, target: &t, file: e.Path})
}

// MakeDir makes the directory of a target, and records it. The directory of a bucket, which has the empty key, gets no entry.
func (f *Folder) MakeDir(e Entry, t Target) error { return f.enqueue(pending{entry: e, target: &t}) }

func (f *Folder) enqueue(p pending) error {
	f.queue <- p
	return context.Cause(f.failure)
}

// commitAll stops placing after an error, because a later sync may succeed without its data.
func (f *Folder) commitAll(queue <-chan pending, fail context.CancelCauseFunc) {
	defer close(f.done)
	for p := range queue {
		var err error
		if p.synced != nil {
			err = <-p.synced
		}
		if err == nil && f.failure.Err() == nil {
			err = f.commit(&p)
		}
		if err == nil && len(queue) == 0 {
			err = f.journal.buf.Flush()
		}
		if err != nil {
			fail(err)
		}
	}
}

func (f *Folder) commit(p *pending) error {
	if p.target != nil {
		if err := f.place(p); err != nil || p.target.Key == "" && p.target.IsDirectory {
			return err
		}
	}
	if err := f.journal.writeEntry(p.entry); err != nil {
		return err
	}
	f.recorded(&p.entry)
	return nil
}

// place gives a file its name, and completes its entry.
func (f *Folder) place(p *pending) error {
	e := &p.entry
	placed, err := f.placer.place(p.file, *p.target)
	if p.synced != nil && (err != nil || f.exists(p.file)) { // a copy was there already
		_ = f.root.Remove(p.file) // it goes with the scratch directory otherwise
	}
	if errors.Is(err, errRefused) {
		e.Status, e.Path, e.Cause, e.Error = Failed, "", RefusedByFolder, err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	e.Status, e.Path, e.IsRenamed = Exported, placed, placed != p.target.plainPath()
	if p.target.IsDirectory {
		return nil
	}
	info, err := f.root.Lstat(placed)
	if err != nil {
		return err
	}
	e.FileTime = info.ModTime().UnixNano()
	return nil
}

func (f *Folder) exists(name string) bool {
	_, err := f.root.Lstat(name)
	return err == nil
}

// Drain records the remaining entries of earlier runs, and waits until all entries are recorded. Only Finish and Close may follow.
func (f *Folder) Drain() error {
	err := f.carryOver(nil)
	f.stop()
	if err != nil {
		return err
	}
	return context.Cause(f.failure)
}

func (f *Folder) stop() {
	if f.queue != nil {
		close(f.queue)
		f.queue = nil
		<-f.done
	}
}

// Finish adds the last lines, and publishes the manifest once all names are durable. It requires Drain.
func (f *Folder) Finish(lines []any) error {
	if err := f.journal.buf.Flush(); err != nil {
		return err
	}
	if err := errors.Join(f.sortJournal(f.journalName, lines), syncFileSystem(f.dir)); err != nil {
		return err
	}
	if err := f.root.Rename(f.journalName, ManifestName); err != nil {
		return err
	}
	if err := f.dir.Sync(); err != nil && !vfs.IsRefused(err) {
		return err
	}
	f.closeJournals() // a network file system keeps open files in their directory
	return f.root.RemoveAll(workName)
}

// Close releases the folder. Without Finish, it keeps the journal for the next run, which exports again what that lacks.
func (f *Folder) Close() {
	f.stop()
	if f.journal != nil {
		_ = f.journal.buf.Flush()
	}
	_ = f.root.RemoveAll(scratchName)
	_ = f.root.Remove(workName) // it stays if it has a journal
	f.closeFiles()
}

func (f *Folder) closeJournals() {
	for _, file := range f.open {
		_ = file.Close() // it was only read, or has been synced
	}
	f.open = nil
}

func (f *Folder) closeFiles() {
	f.closeJournals()
	if f.dir != nil {
		_ = f.dir.Close()
	}
	if f.root != nil {
		_ = f.root.Close()
	}
}
