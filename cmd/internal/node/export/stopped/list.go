package stopped

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"catena/chain/tablet"
)

// Version is a version of a key, or a delete marker.
type Version struct {
	Key string
	Row *tablet.Object
	// IsLatest is set for the newest version of the key.
	IsLatest bool
	// AsOf is the rev of the last write that the listing reflects.
	AsOf uint64
	// position continues a listing after the version.
	position string
	source   *replica
	span     *span
	// carried has rows of source, and chunks has references to chunks, if the version is from a bookmark.
	carried []carriedRow
	chunks  []carriedChunk
}

// query returns the query for the row of the version.
func (v *Version) query(withBytes bool) tablet.Query {
	return tablet.Query{Bucket: v.span.bucket, Key: v.Key, Ask: tablet.AskObject{Version: v.Row.VersionID, Bytes: withBytes}}
}

// compareVersions orders by key, and then the newest first.
func compareVersions(a, b *Version) int {
	return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(b.Row.Rev, a.Row.Rev))
}

// Versions returns the versions of the keys with a prefix, ordered by key and the newest first. It reports the gaps that it passes.
func (s *Set) Versions(b *Bucket, prefix string, report func(Gap)) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		for _, sp := range b.spans {
			if !sp.hasPrefix(prefix) {
				continue
			}
			l := listing{set: s, span: sp, prefix: prefix, untried: sp.complete, report: func(g Gap) {
				g.Bucket = b.Name
				report(g)
			}}
			if !l.run(yield) {
				return
			}
		}
	}
}

// HasPrefix reports whether a key with the prefix has a version.
func (s *Set) HasPrefix(b *Bucket, prefix string) bool {
	for range s.Versions(b, prefix, func(Gap) {}) {
		return true
	}
	return false
}

// listing merges the versions of a span from its newest complete replica, the base, and from its partial ones. These add only what
// was written after the base's position: an older version that the base lacks was deleted.
type listing struct {
	set    *Set
	span   *span
	prefix string
	report func(Gap)
	// base is nil if there is none. untried has the complete replicas that replace it after an error.
	base    *cursor
	untried []*replica
	partial []*cursor
	// last is the previous version. hasNull is set once its key has had the null version, which any later one replaces.
	last    *Version
	hasNull bool
}

// run reports whether it has reached the end.
func (l *listing) run(yield func(*Version) bool) bool {
	l.chooseBase()
	for _, r := range l.span.partial {
		if l.base == nil || r.outdates(l.base.replica) {
			l.partial = append(l.partial, l.newCursor(r))
		}
	}
	for v := l.next(); v != nil; v = l.next() {
		if l.accept(v) && !yield(v) {
			return false
		}
	}
	return true
}

// chooseBase continues with the next complete replica, if there is one.
func (l *listing) chooseBase() {
	var base *replica
	l.base = nil
	if len(l.untried) > 0 {
		base, l.untried = l.untried[0], l.untried[1:]
		l.base = l.newCursor(base)
	}
	for _, g := range l.set.gaps(l.span, base) {
		if l.last != nil {
			g.From = l.last.Key
		}
		l.report(g)
	}
}

// baseRev returns the position of the base, or 0.
func (l *listing) baseRev() uint64 {
	if l.base == nil {
		return 0
	}
	return l.base.replica.Last.Rev
}

// next removes and returns the first version of any cursor, or nil at the end.
func (l *listing) next() *Version {
	for l.base != nil && l.base.peek() == nil && l.base.err != nil {
		l.noteError(l.base)
		l.chooseBase()
	}
	var first *cursor
	if l.base != nil && l.base.peek() != nil {
		first = l.base
	}
	for _, c := range l.partial {
		for c.peek() != nil && c.peek().Row.Rev <= l.baseRev() {
			c.pop()
		}
		if c.peek() != nil && (first == nil || compareVersions(c.peek(), first.peek()) < 0) {
			first = c
		}
	}
	if first == nil {
		return nil
	}
	return first.pop()
}

func (l *listing) noteError(c *cursor) {
	l.set.noteProblem(Problem{Dir: c.replica.dir.path, Detail: fmt.Sprintf("tablet %d cannot be read: %v", c.replica.Key.Chain, c.err)})
}

// accept completes a version, and reports whether it is neither a repetition nor replaced.
func (l *listing) accept(v *Version) bool {
	if l.last != nil && compareVersions(v, l.last) <= 0 {
		return false
	}
	v.IsLatest, v.AsOf = l.last == nil || l.last.Key != v.Key, max(l.baseRev(), v.Row.Rev)
	l.last, l.hasNull = v, l.hasNull && !v.IsLatest
	isNull := v.Row.VersionID == tablet.NullVersion
	isReplaced := isNull && l.hasNull
	l.hasNull = l.hasNull || isNull
	return !isReplaced
}

// cursor reads the versions of a span from one replica.
type cursor struct {
	replica *replica
	span    *span
	ask     tablet.AskVersions
	page    []*Version
	isDone  bool
	err     error
}

// newCursor returns a cursor that begins after l.last. Its pages begin small, because HasPrefix needs only one version.
func (l *listing) newCursor(r *replica) *cursor {
	c := &cursor{replica: r, span: l.span, ask: tablet.AskVersions{Prefix: l.prefix, Max: 1, Rows: true}}
	if l.last != nil {
		c.ask.AfterKey, c.ask.AfterVersion = l.last.Key, l.last.position
	}
	return c
}

// peek returns the next version. It returns nil at the end, and after an error.
func (c *cursor) peek() *Version {
	if len(c.page) == 0 && !c.isDone {
		c.readPage()
	}
	if len(c.page) == 0 {
		return nil
	}
	return c.page[0]
}

func (c *cursor) pop() *Version {
	v := c.page[0]
	c.page = c.page[1:]
	return v
}

func (c *cursor) readPage() {
	start, end := c.span.ownerRange()
	res, err := c.replica.query(tablet.Query{Bucket: c.span.bucket, Key: c.span.from, Ask: c.ask}, start, end)
	if err != nil {
		c.err, c.isDone = err, true
		return
	}
	for _, item := range res.Versions.Items {
		c.page = append(c.page, &Version{Key: item.Key, Row: item.Row, position: item.Position, source: c.replica, span: c.span})
		c.ask.AfterKey, c.ask.AfterVersion = item.Key, item.Position
	}
	c.ask.Max, c.isDone = min(4*c.ask.Max, tablet.MaxPage), !res.Versions.More
}
