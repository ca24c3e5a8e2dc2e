package folder

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"catena/chain"
)

// This file reads what earlier runs have done.

const journalPrefix = "journal-"

// journalPath returns the path of a journal. Later ones have higher numbers.
func journalPath(number int) string { return path.Join(workName, journalPrefix+strconv.Itoa(number)) }

// findJournals returns the numbers of the journals, in order.
func (f *Folder) findJournals() (numbers []int, err error) {
	files, err := fs.ReadDir(f.root.FS(), workName)
	for _, file := range files {
		text, isJournal := strings.CutPrefix(file.Name(), journalPrefix)
		if n, err := strconv.Atoi(text); isJournal && err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// checkManifest reports whether the folder has a manifest. It refuses another file with that name.
func (f *Folder) checkManifest() (exists bool, err error) {
	info, err := f.root.Lstat(ManifestName)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil && !info.Mode().IsRegular() {
		err = errForeign
	}
	if err == nil {
		_, err = f.openJournal(ManifestName)
	}
	if err != nil {
		return false, fmt.Errorf("%s is in the way: %w; move it, or choose another folder", path.Join(f.path, ManifestName), err)
	}
	return true, nil
}

func (f *Folder) openJournal(name string) (*journalReader, error) {
	file, err := f.root.Open(name)
	if err != nil {
		return nil, err
	}
	f.open = append(f.open, file)
	return newJournalReader(file)
}

// openEarlier opens the journals of earlier runs, and returns the number of the next. The manifest becomes one of them, because it
// would no longer be true after an interruption.
func (f *Folder) openEarlier() (next int, err error) {
	numbers, err := f.findJournals()
	if err != nil {
		return 0, err
	}
	for _, n := range numbers {
		if err := f.sortJournal(journalPath(n), nil); err != nil && !errors.Is(err, errForeign) {
			return 0, err
		}
	}
	next = slices.Max(append([]int{0}, numbers...)) + 1
	if f.hasManifest {
		if err := f.root.Rename(ManifestName, journalPath(next)); err != nil {
			return 0, err
		}
		numbers, next = append(numbers, next), next+1
	}
	for _, n := range slices.Backward(numbers) {
		r, err := f.openJournal(journalPath(n))
		if err != nil && !errors.Is(err, errForeign) { // a power cut may have left it empty
			return 0, err
		}
		f.earlier = append(f.earlier, r)
	}
	return next, nil
}

// nextEarlier returns an entry of the first key that is left in the earlier journals, or nil.
func (f *Folder) nextEarlier() (first *Entry) {
	for _, r := range f.earlier {
		if r.head != nil && (first == nil || compareKeys(r.head, first) < 0) {
			first = r.head
		}
	}
	return first
}

// carryOver records the entries of earlier runs that precede a key, or all if it is nil.
func (f *Folder) carryOver(before *Entry) error {
	for e := f.nextEarlier(); e != nil && (before == nil || compareKeys(e, before) < 0); e = f.nextEarlier() {
		entries, err := f.takeEarlier(e)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := f.Record(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeEarlier returns the entries of a key, one for each version and the newest first. It omits those whose files have changed.
func (f *Folder) takeEarlier(key *Entry) (entries []Entry, err error) {
	for _, r := range f.earlier {
		for r.head != nil && compareKeys(r.head, key) == 0 {
			e := *r.head
			e.IsEarlier, e.IsResumed = true, true
			if f.isUnchanged(&e) {
				entries = append(entries, e)
			}
			if err := r.advance(); err != nil {
				return nil, err
			}
		}
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(b.Rev, a.Rev) }) // the latest run stays first
	return slices.CompactFunc(entries, func(a, b Entry) bool { return a.IsSameVersion(&b) }), nil
}

func (f *Folder) isUnchanged(e *Entry) bool {
	if e.Status != Exported {
		return true
	}
	info, err := f.root.Lstat(strings.TrimSuffix(e.Path, "/"))
	if err != nil || !e.HasFile() {
		return err == nil && info.IsDir()
	}
	return info.Mode().IsRegular() && info.Size() == e.Size && info.ModTime().UnixNano() == e.FileTime
}

// Earlier returns what earlier runs have recorded about a key, the newest version first. The caller must record again what is to stay
// in the manifest. Calls must be in the order of bucket ids and keys. The keys between them keep their entries.
func (f *Folder) Earlier(bucket chain.BucketID, key string) ([]Entry, error) {
	at := &Entry{BucketID: bucket, Key: key}
	if err := f.carryOver(at); err != nil {
		return nil, err
	}
	return f.takeEarlier(at)
}

// EarlierName returns the name of a bucket in earlier runs, or "". It counts as a call of Earlier before the bucket's first key.
func (f *Folder) EarlierName(bucket chain.BucketID) (string, error) {
	err := f.carryOver(&Entry{BucketID: bucket})
	if e := f.nextEarlier(); e != nil && e.BucketID == bucket {
		return e.Bucket, err
	}
	return "", err
}
