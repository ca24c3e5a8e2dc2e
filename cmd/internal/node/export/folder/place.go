package folder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
)

// tree is the part of os.Root that names need. Tests replace it by file systems with other rules.
type tree interface {
	Lstat(name string) (fs.FileInfo, error)
	Mkdir(name string, perm fs.FileMode) error
	Rename(oldName, newName string) error
	Open(name string) (*os.File, error)
}

// placer gives files their names.
type placer struct {
	tree tree
	// avoided has the directories that it must not enter.
	avoided []fs.FileInfo
	// parents has the elements of the directory that was last made, and paths the path after each.
	parents []element
	paths   []string
	// listings caches the sorted names in some directories.
	listings    map[string][]string
	listedNames int
}

// errRefused means that the file system accepts no name for an object.
var errRefused = errors.New("the file system of the folder refuses its name")

// maxRefusals is the number of an element's names that the file system may refuse. The last of them is short and in ASCII.
const maxRefusals = 3

// isRefusal reports whether an error is about a name. Network and FUSE file systems use all of these. EEXIST means that Lstat did
// not find a name under the form in which it would be stored.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{
		syscall.EINVAL, syscall.EILSEQ, syscall.ENAMETOOLONG, syscall.ENOENT, syscall.EEXIST, syscall.EPERM, syscall.EACCES, syscall.EMLINK,
	}, func(target error) bool { return errors.Is(err, target) })
}

// place moves a file to a free path for the target, which it returns. If the target is a directory, it only makes that.
func (p *placer) place(file string, t Target) (string, error) {
	placed, err := p.placeAt(file, t.elements(), t.IsDirectory)
	if errors.Is(err, errRefused) {
		return p.placeAt(file, t.flatElements(), t.IsDirectory)
	}
	return placed, err
}

func (p *placer) placeAt(file string, elements []element, isDirectory bool) (string, error) {
	if isDirectory {
		dir, err := p.makeDirs(elements)
		return dir + "/", err
	}
	last := len(elements) - 1
	dir, err := p.makeDirs(elements[:last])
	if err != nil {
		return "", err
	}
	return p.tryNames(dir, elements[last], func(name string, existing fs.FileInfo) (bool, error) {
		if existing == nil {
			return true, p.tree.Rename(file, name)
		}
		return existing.Mode().IsRegular() && p.isCopy(name, existing, file), nil
	})
}

// makeDirs makes the directories of a path, and returns it.
func (p *placer) makeDirs(elements []element) (dir string, err error) {
	for i, e := range elements {
		if i < len(p.parents) && p.parents[i] == e {
			dir = p.paths[i]
			continue
		}
		p.parents, p.paths = p.parents[:i], p.paths[:i]
		if dir, err = p.tryNames(dir, e, p.useDir); err != nil {
			return "", err
		}
		p.parents, p.paths = append(p.parents, e), append(p.paths, dir)
	}
	return dir, nil
}

func (p *placer) useDir(name string, existing fs.FileInfo) (bool, error) {
	if existing == nil {
		return true, p.tree.Mkdir(name, 0o700)
	}
	return existing.IsDir() && !p.avoids(existing), nil
}

func (p *placer) avoids(dir fs.FileInfo) bool {
	return slices.ContainsFunc(p.avoided, func(avoided fs.FileInfo) bool { return os.SameFile(avoided, dir) })
}

// tryNames calls use for the names of an element in dir, until it accepts one. existing is nil if the name is free.
func (p *placer) tryNames(dir string, e element, use func(name string, existing fs.FileInfo) (bool, error)) (string, error) {
	for n, refusals := e.first, 0; ; n++ {
		name := path.Join(dir, e.name(n))
		isUsed := false
		existing, err := p.tree.Lstat(name)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			isUsed, err = use(name, existing)
		}
		switch {
		case err == nil && isUsed:
			return name, nil
		case err == nil:
		case !isRefusal(err):
			return "", err
		case refusals+1 == maxRefusals:
			return "", fmt.Errorf("%w: %w", errRefused, err)
		default:
			refusals++
		}
	}
}

// isCopy reports whether the existing file at name can stand for a new one. A run may have ended before it has recorded a file.
// The name must be spelled exactly, or the file is that of a key which the file system does not tell apart.
func (p *placer) isCopy(name string, existing fs.FileInfo, file string) bool {
	info, err := p.tree.Lstat(file)
	return err == nil && info.Size() == existing.Size() && p.isSpelled(name) && p.hasSameBytes(name, file)
}

// The cache of listings may hold maxListings directories, which covers one path, or maxListedNames.
const maxListings, maxListedNames = 16, 2 << 20

func (p *placer) isSpelled(name string) bool {
	if len(p.listings) == 0 || len(p.listings) > maxListings && p.listedNames > maxListedNames {
		p.listings, p.listedNames = map[string][]string{}, 0
	}
	for ; name != "."; name = path.Dir(name) {
		dir := path.Dir(name)
		if _, ok := p.listings[dir]; !ok {
			p.listings[dir] = p.list(dir)
			p.listedNames += len(p.listings[dir])
		}
		if _, found := slices.BinarySearch(p.listings[dir], path.Base(name)); !found {
			return false
		}
	}
	return true
}

// list returns the sorted names in a directory. After an error, it may lack some, which only costs an alias.
func (p *placer) list(dir string) []string {
	f, err := p.tree.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(0)
	slices.Sort(names)
	return names
}

// hasSameBytes compares two files of the same size. It reports false after an error.
func (p *placer) hasSameBytes(a, b string) bool {
	var files [2]*os.File
	for i, name := range []string{a, b} {
		f, err := p.tree.Open(name)
		if err != nil {
			return false
		}
		defer f.Close()
		files[i] = f
	}
	bufA, bufB := make([]byte, 64<<10), make([]byte, 64<<10)
	for {
		n, err := io.ReadFull(files[0], bufA)
		if _, errB := io.ReadFull(files[1], bufB[:n]); errB != nil || !bytes.Equal(bufA[:n], bufB[:n]) {
			return false
		}
		if err != nil {
			return err == io.EOF || err == io.ErrUnexpectedEOF
		}
	}
}
