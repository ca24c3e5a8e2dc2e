package drives

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/base/input"
)

// maxDrives keeps the paths within the progress document of a bucket.
const maxDrives = 128

// Drives are some or all drives of one server. Each drive of an erasure set has the names of all its objects, unless it has been offline.
type Drives struct{ paths []string }

// Open checks that the directories are drives of one MinIO.
func Open(dirs []string) (*Drives, error) {
	if len(dirs) > maxDrives {
		return nil, fmt.Errorf("there are more than %d directories; two drives of each erasure set are enough", maxDrives)
	}
	d := &Drives{}
	var first string
	for _, dir := range dirs {
		path, err := filepath.Abs(dir)
		if err != nil {
			return nil, err
		}
		deployment, err := readDeployment(path)
		if err != nil {
			return nil, err
		}
		if len(d.paths) == 0 {
			first = deployment
		}
		if deployment != first {
			return nil, fmt.Errorf("%s and %s belong to different MinIO servers", d.paths[0], path)
		}
		d.paths = append(d.paths, path)
	}
	return d, nil
}

// readDeployment returns the id of the server to which a drive belongs.
func readDeployment(path string) (string, error) {
	file := filepath.Join(path, ".minio.sys", "format.json")
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%s is not a drive of MinIO, since it lacks .minio.sys/format.json; name a directory from MinIO's command line", path)
	}
	text, err := input.ReadText(file)
	if err != nil {
		return "", err
	}
	var format struct{ Format, ID string }
	if err := json.Unmarshal([]byte(text), &format); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	if !strings.HasPrefix(format.Format, "xl") {
		return "", fmt.Errorf("%s has MinIO's format %.16q, whose plain files hide no keys; leave it out", path, format.Format)
	}
	return format.ID, nil
}

// Paths returns the absolute paths of the drives.
func (d *Drives) Paths() []string { return d.paths }

// Buckets returns the names of the buckets on any drive.
func (d *Drives) Buckets() ([]string, error) {
	root, err := d.read("")
	isOther := func(name string) bool { return s3utils.CheckValidBucketName(name) != nil } // such as .minio.sys and lost+found
	return slices.DeleteFunc(root.children, isOther), err
}

// directory is a directory as all drives together have it.
type directory struct {
	// path is relative to a drive.
	path string
	// children has the names of the subdirectories, sorted.
	children []string
	isObject bool
}

// read reads a directory on all drives. It may be missing on some, or have just been deleted.
func (d *Drives) read(path string) (directory, error) {
	dir := directory{path: path}
	for _, drive := range d.paths {
		entries, err := os.ReadDir(filepath.Join(drive, path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return dir, fmt.Errorf("read --source-dir: %w", err)
		}
		for _, e := range entries {
			switch {
			case e.IsDir():
				dir.children = append(dir.children, e.Name())
			case e.Name() == metaFile, e.Name() == oldMetaFile:
				dir.isObject = true
			}
		}
	}
	slices.Sort(dir.children)
	dir.children = slices.Compact(dir.children)
	return dir, nil
}
