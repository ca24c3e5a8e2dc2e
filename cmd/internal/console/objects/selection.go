package objects

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"catena/cmd/internal/console/web"
)

// selection is what the user has ticked in a folder.
type selection struct {
	folder
	items []entry
}

// onSelection reads the fields "folder" and "object". They are percent-encoded, because browsers change the line breaks in a form.
func onSelection(handle func(*web.Request, selection) error) func(*web.Request) error {
	return onFolder(func(r *web.Request, f folder) error {
		s := selection{folder: f}
		for _, field := range []string{"folder", "object"} {
			for _, value := range r.PostForm[field] {
				key, err := url.QueryUnescape(value)
				if err != nil || key == "" {
					return web.Errorf(http.StatusBadRequest, "The selection has an invalid name.")
				}
				s.items = append(s.items, entry{object: object{Bucket: f.Bucket, Key: key}, IsFolder: field == "folder"})
			}
		}
		if len(s.items) == 0 {
			return web.Errorf(http.StatusBadRequest, "Nothing is selected.")
		}
		return handle(r, s)
	})
}

// title returns a short name for the selection.
func (s selection) title() string {
	if len(s.items) == 1 {
		return s.items[0].Name()
	}
	return web.Plural(int64(len(s.items)), "item")
}

func countFolders(items []entry) (n int) {
	for _, e := range items {
		if e.IsFolder {
			n++
		}
	}
	return n
}

// errEnough ends a walk early.
var errEnough = errors.New("walk ended early")

// walk calls visit with batches of the selected objects, or of their versions.
func (s selection) walk(r *web.Request, hasVersions bool, visit func([]entry) error) error {
	items := s.items
	if i := slices.IndexFunc(items, func(e entry) bool { return !e.IsFolder }); i >= 0 && !hasVersions {
		if err := visit(items[i:]); err != nil { // without a listing, which the user may not be allowed
			return err
		}
		items = items[:i]
	}
	for _, item := range items {
		if err := item.walk(r, hasVersions, visit); err != nil {
			return err
		}
	}
	return nil
}

// walk lists what a folder contains, or one key.
func (e entry) walk(r *web.Request, hasVersions bool, visit func([]entry) error) error {
	for l := (&listing{bucket: e.Bucket, prefix: e.Key, hasVersions: hasVersions, limit: maxBatch}); l != nil; {
		batch, next, err := l.page(r)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(batch, func(o entry) bool { return o.Key != e.Key }); i >= 0 && !e.IsFolder {
			batch, next = batch[:i], nil
		}
		if err := visit(batch); err != nil {
			return err
		}
		l = next
	}
	return nil
}

// describe returns a line for each of the first items, with what it contains.
func (s selection) describe(r *web.Request, hasVersions bool) (lines []string, err error) {
	const maxLines = 10
	for _, item := range s.items[:min(len(s.items), maxLines)] {
		line, err := item.describe(r, hasVersions)
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	rest := s.items[len(lines):]
	folders := countFolders(rest)
	if folders > 0 {
		lines = append(lines, "and everything in "+web.Plural(int64(folders), "more folder"))
	}
	if len(rest) > folders {
		lines = append(lines, "and "+web.Plural(int64(len(rest)-folders), "more object"))
	}
	return lines, nil
}

func (e entry) describe(r *web.Request, hasVersions bool) (string, error) {
	const maxCounted = 10 * maxBatch
	name, noun, bound := e.Name(), "object", ""
	if !e.IsFolder && !hasVersions {
		return name, nil
	}
	var count, size int64
	err := e.walk(r, hasVersions, func(batch []entry) error {
		for _, e := range batch {
			count, size = count+1, size+e.Size
		}
		if count >= maxCounted {
			return errEnough
		}
		return nil
	})
	if err == errEnough {
		bound, err = "at least ", nil
	}
	if e.IsFolder {
		name += "/"
	}
	if hasVersions {
		noun = "version"
	}
	return fmt.Sprintf("%s with %s%s (%s)", name, bound, web.Plural(count, noun), web.Size(size)), err
}
