package objects

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
)

// selection is what the user has ticked in a folder.
type selection struct {
	folder
	// items are in the order of their keys, and none is inside another.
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
		s.items = outermost(s.items)
		return handle(r, s)
	})
}

// A selection travels in forms, which have at most 2 MiB and 10,000 fields. A form encodes its names once more.
var maxSelected, maxSelectedBytes = 5000, 1 << 20

var errTooManySelected = web.Errorf(http.StatusBadRequest,
	"These are too many to select at once. Narrow the search, or select the folder itself in the one above it.")

// selectAll responds with the entries on all pages of a view, each as FIELD=VALUE for onSelection.
// The browser keeps those names, so an action never reaches a file that arrives in the view later.
func selectAll(r *web.Request, f folder) error {
	w, err := newWindow(view{Sort: "name"})
	if err != nil {
		return err
	}
	w.nearest.limit = maxSelected
	checkCount := func() error {
		if w.total > maxSelected {
			return errTooManySelected
		}
		return nil
	}
	err = newFolderPage(r, f).find(w, checkCount)
	if err := cmp.Or(err, checkCount()); err != nil {
		return err
	}
	fields, size := []string{}, 0
	for _, e := range w.nearest.Items {
		field := e.Field() + "=" + url.QueryEscape(e.Key)
		fields, size = append(fields, field), size+len(field)
	}
	if size > maxSelectedBytes {
		return errTooManySelected
	}
	return r.JSON(fields)
}

// Field returns the field of a form that selects the entry.
func (e entry) Field() string {
	if e.IsFolder {
		return "folder"
	}
	return "object"
}

// outermost sorts items, and drops those inside another. A search can show both a folder and its content.
func outermost(items []entry) (kept []entry) {
	slices.SortFunc(items, keyOrder.compare)
	for _, e := range items {
		if len(kept) == 0 || !kept[len(kept)-1].contains(e.Key) {
			kept = append(kept, e)
		}
	}
	return kept
}

func (e entry) contains(key string) bool {
	return key == e.Key || e.IsFolder && strings.HasPrefix(key, e.Key)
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

// walk calls visit with batches of the selected objects, or of their versions, in the order of their keys. It begins after a key.
func (s selection) walk(r *web.Request, hasVersions bool, after string, visit func([]entry) error) error {
	var named []entry // these need no listing, which the user may not be allowed
	for _, item := range s.items {
		switch {
		case item.Key <= after && (!item.IsFolder || !item.contains(after)):
		case !item.IsFolder && !hasVersions:
			named = append(named, item)
		default:
			if err := visit(named); err != nil {
				return err
			}
			named = nil
			if err := item.walk(r, hasVersions, after, visit); err != nil {
				return err
			}
		}
	}
	return visit(named)
}

// walk lists what a folder contains, or one key.
func (e entry) walk(r *web.Request, hasVersions bool, after string, visit func([]entry) error) error {
	for l := (&listing{bucket: e.Bucket, prefix: e.Key, hasVersions: hasVersions, startAfter: after, limit: maxBatch}); l != nil; {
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
	items := slices.SortedStableFunc(slices.Values(s.items), foldersFirst)
	for _, item := range items[:min(len(items), maxLines)] {
		line, err := item.describe(r, s.PathTo(item), hasVersions)
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	rest := items[len(lines):]
	folders := countFolders(rest)
	if folders > 0 {
		lines = append(lines, "and everything in "+web.Plural(int64(folders), "more folder"))
	}
	if len(rest) > folders {
		lines = append(lines, "and "+web.Plural(int64(len(rest)-folders), "more object"))
	}
	return lines, nil
}

func (e entry) describe(r *web.Request, name string, hasVersions bool) (string, error) {
	const maxCounted = 10 * maxBatch
	noun, bound := "object", ""
	if !e.IsFolder && !hasVersions {
		return name, nil
	}
	var count, size int64
	err := e.walk(r, hasVersions, "", func(batch []entry) error {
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
	if e.IsFolder && e.Key != "" {
		name += "/"
	}
	if hasVersions {
		noun = "version"
	}
	return fmt.Sprintf("%s with %s%s (%s)", name, bound, web.Plural(count, noun), web.Size(size)), err
}
