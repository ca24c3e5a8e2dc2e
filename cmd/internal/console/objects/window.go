package objects

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/console/web"
)

// ranking keeps the first items of an order, out of any number.
type ranking[T any] struct {
	compare func(a, b T) int
	limit   int
	Items   []T
}

func (r *ranking[T]) add(item T) {
	if len(r.Items) == r.limit {
		if r.compare(item, r.Items[r.limit-1]) >= 0 {
			return
		}
		r.Items = r.Items[:r.limit-1]
	}
	i, _ := slices.BinarySearchFunc(r.Items, item, r.compare)
	r.Items = slices.Insert(r.Items, i, item)
}

// order is "name", "size" or "date", with a minus in front if it descends, or keyOrder.
type order string

// keyOrder is that of a listing. It is the only one in which a page needs no scan of its whole folder.
const keyOrder order = ""

var orders = []order{keyOrder, "name", "-name", "size", "-size", "date", "-date"}

// compare is a total order, so that no entry is on two pages or on none.
func (o order) compare(a, b entry) int {
	if o == keyOrder {
		return cmp.Or(strings.Compare(a.Key, b.Key), foldersFirst(a, b))
	}
	var c int
	column, descends := strings.CutPrefix(string(o), "-")
	switch column {
	case "name":
		c = compareNames(a, b)
	case "size":
		c = cmp.Compare(a.Size, b.Size)
	case "date":
		c = a.Modified.Compare(b.Modified)
	}
	if descends {
		c = -c
	}
	c = cmp.Or(foldersFirst(a, b), c)
	if c == 0 {
		return compareNames(a, b)
	}
	return c
}

func compareNames(a, b entry) int {
	return cmp.Or(web.CompareNames(strings.TrimSuffix(a.Key, "/"), strings.TrimSuffix(b.Key, "/")), strings.Compare(a.Key, b.Key))
}

func foldersFirst(a, b entry) int {
	switch {
	case a.IsFolder == b.IsFolder:
		return 0
	case a.IsFolder:
		return -1
	}
	return 1
}

// cursor returns the entry's place in every order. It stays valid when the entry is deleted.
func (e entry) cursor() string {
	return fmt.Sprintf("%t.%d.%d.%s", e.IsFolder, e.Size, e.Modified.UnixMilli(), e.Key)
}

var errBadPlace = web.Errorf(http.StatusBadRequest, "The address names no valid order or page.")

func parseCursor(text string) (*entry, error) {
	fields := strings.SplitN(text, ".", 4)
	if len(fields) < 4 {
		return nil, errBadPlace
	}
	isFolder, kindErr := strconv.ParseBool(fields[0])
	size, sizeErr := strconv.ParseInt(fields[1], 10, 64)
	millis, timeErr := strconv.ParseInt(fields[2], 10, 64)
	if cmp.Or(kindErr, sizeErr, timeErr) != nil {
		return nil, errBadPlace
	}
	return &entry{object: object{Key: fields[3]}, IsFolder: isFolder, Size: size, Modified: time.UnixMilli(millis)}, nil
}

// window finds one page among entries that arrive in any order.
type window struct {
	order order
	// The page begins after edge, or ends with it if isBackward is set. The first page has no edge.
	edge       *entry
	isBackward bool
	// skipsFolders is set if only files count.
	skipsFolders bool
	// nearest has the page and one more entry, by their distance from the edge.
	nearest ranking[entry]
	// total counts all entries, and untilEdge those that do not follow the edge.
	total, untilEdge int
}

func newWindow(v view) (*window, error) {
	if !slices.Contains(orders, v.Sort) {
		return nil, errBadPlace
	}
	w := &window{order: v.Sort, isBackward: v.Until != ""}
	w.nearest = ranking[entry]{limit: pageSize + 1, compare: func(a, b entry) int {
		if w.isBackward {
			a, b = b, a
		}
		return w.order.compare(a, b)
	}}
	var err error
	if cursor := cmp.Or(v.Until, v.After); cursor != "" {
		w.edge, err = parseCursor(cursor)
	}
	return w, err
}

func (w *window) add(e entry) {
	if e.IsFolder && w.skipsFolders {
		return
	}
	w.total++
	isUntilEdge := w.edge != nil && w.order.compare(e, *w.edge) <= 0
	if isUntilEdge {
		w.untilEdge++
	}
	if isUntilEdge == w.isBackward {
		w.nearest.add(e)
	}
}

// isSettled reports whether the rest of a listing can change neither the page nor its links.
func (w *window) isSettled() bool {
	if w.isBackward {
		return w.order == keyOrder && w.total > w.untilEdge
	}
	return w.order == keyOrder && len(w.nearest.Items) > pageSize
}

func (w *window) entries() []entry {
	page := slices.Clone(w.nearest.Items[:min(pageSize, len(w.nearest.Items))])
	if w.isBackward {
		slices.Reverse(page)
	}
	return page
}

// offset returns the number of entries before the page.
func (w *window) offset() int {
	if w.isBackward {
		return max(0, w.untilEdge-pageSize)
	}
	return w.untilEdge
}

// previous returns the cursor with which the page before this one ends, or "".
func (w *window) previous() string {
	switch {
	case w.isBackward && len(w.nearest.Items) > pageSize:
		return w.nearest.Items[pageSize].cursor()
	case !w.isBackward && w.edge != nil:
		return w.edge.cursor()
	}
	return ""
}

// next returns the cursor after which the next page begins, or "".
func (w *window) next() string {
	switch {
	case w.isBackward && w.total > w.untilEdge:
		return w.edge.cursor()
	case !w.isBackward && len(w.nearest.Items) > pageSize:
		return w.nearest.Items[pageSize-1].cursor()
	}
	return ""
}
