package objects

import (
	"archive/zip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode"

	"catena/cmd/internal/console/web"
)

// An archive keeps its directory in memory until its end. These limits bound that for the process.
const (
	maxZipDirectory = 32 << 20
	zipEntryMemory  = 300
	maxZips         = 4
	// smallZipDirectory is the size up to which an archive does not count towards maxZips.
	smallZipDirectory = 256 << 10
)

var largeZips = make(chan struct{}, maxZips)

// omissionsFile lists what an archive lacks.
const omissionsFile = "NOT-INCLUDED.txt"

func zipFolder(r *web.Request, f folder) error {
	return sendZip(r, selection{f, []entry{f.entry()}})
}

// sendZip lists all keys first, because it can show an error only before the download begins.
func sendZip(r *web.Request, s selection) error {
	var keys []string
	memory, isLarge := 0, false
	defer func() {
		if isLarge {
			<-largeZips
		}
	}()
	err := s.walk(r, false, "", func(batch []entry) error {
		for _, e := range batch {
			keys, memory = append(keys, e.Key), memory+zipEntryMemory+2*len(e.Key)
		}
		if memory > maxZipDirectory {
			return web.Errorf(http.StatusBadRequest, "These are too many objects for one zip. Choose a smaller folder, or copy them with a client such as rclone.")
		}
		if memory > smallZipDirectory && !isLarge {
			select {
			case largeZips <- struct{}{}:
				isLarge = true
			default:
				return web.Errorf(http.StatusServiceUnavailable, "The server is busy with other large zips. Try again later.")
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return writeZip(r, s.folder, keys)
}

func writeZip(r *web.Request, f folder, keys []string) error {
	setContentHeaders(r.W.Header(), f.Name()+".zip", "")
	r.W.WriteHeader(http.StatusOK)
	a := archive{zip.NewWriter(r.W), map[string]int{}}
	var omissions strings.Builder
	for _, key := range keys {
		res, err := object{Bucket: f.Bucket, Key: key}.get(r, nil)
		if web.IsDenied(err) || lacksKey(err) || web.Code(err) == "NoSuchKey" {
			fmt.Fprintf(&omissions, "%s: %s\n", web.Visible(key), web.Code(err))
			continue
		}
		if err != nil {
			return err
		}
		if err := a.addObject(strings.TrimPrefix(key, f.Prefix), res); err != nil {
			return err
		}
	}
	if omissions.Len() > 0 {
		if err := a.add(omissionsFile, time.Now(), strings.NewReader(omissions.String())); err != nil {
			return err
		}
	}
	return a.Close()
}

type archive struct {
	*zip.Writer
	// uses counts each name, because zipName can give several keys the same.
	uses map[string]int
}

func (a archive) addObject(name string, res *http.Response) error {
	defer res.Body.Close()
	modified, err := http.ParseTime(res.Header.Get("Last-Modified"))
	switch dir, isDir := strings.CutSuffix(name, "/"); {
	case err != nil || name == "" && res.ContentLength == 0:
		return err
	case isDir && res.ContentLength == 0:
		_, err := a.CreateHeader(&zip.FileHeader{Name: zipName(dir) + "/", Modified: modified})
		return err
	}
	return a.add(zipName(name), modified, res.Body)
}

// add does not compress, which would take the processor from S3 requests.
func (a archive) add(name string, modified time.Time, content io.Reader) error {
	for a.uses[name]++; a.uses[name] > 1; a.uses[name]++ {
		name = fmt.Sprintf("%s (%d)", name, a.uses[name])
	}
	w, err := a.CreateHeader(&zip.FileHeader{Name: name, Modified: modified, Method: zip.Store})
	if err == nil {
		_, err = io.Copy(w, content)
	}
	return err
}

// zipName returns a path for a key that stays inside the folder into which it is unpacked, also on Windows.
func zipName(key string) string {
	elements := strings.Split(strings.Map(func(r rune) rune {
		if r == '\\' || r == ':' || unicode.IsControl(r) {
			return '_'
		}
		return r
	}, key), "/")
	for i, e := range elements {
		if strings.Trim(e, ". ") == "" { // Windows ignores dots and spaces at the end
			elements[i] = strings.Repeat("_", max(1, len(e)))
		}
	}
	return strings.Join(elements, "/")
}
