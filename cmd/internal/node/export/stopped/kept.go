package stopped

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"catena/chain/tablet"
)

// VersionsAndKept is like Versions, but the versions of each key are followed by those that a standby has kept. These are never the
// latest, and their id is that of their row.
func (s *Set) VersionsAndKept(b *Bucket, prefix string, report func(Gap)) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		next, stop := iter.Pull(s.keptVersions(b, prefix))
		defer stop()
		kept, hasKept := next()
		for v := range s.Versions(b, prefix, report) {
			for ; hasKept && kept.Key < v.Key; kept, hasKept = next() {
				if !yield(kept) {
					return
				}
			}
			if !yield(v) {
				return
			}
		}
		for hasKept && yield(kept) {
			kept, hasKept = next()
		}
	}
}

// keptVersions reads each span from its best replica. After an error it continues with the next one.
func (s *Set) keptVersions(b *Bucket, prefix string) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		for _, sp := range b.spans {
			ask := tablet.AskKept{AfterKey: prefix, Max: tablet.MaxPage}
			start, end := sp.ownerRange()
			for replicas := slices.Concat(sp.complete, sp.partial); len(replicas) > 0 && sp.hasPrefix(prefix); {
				r := replicas[0]
				res, err := r.query(tablet.Query{Bucket: sp.bucket, Key: sp.from, Ask: ask}, start, end)
				if err != nil {
					s.noteProblem(Problem{Dir: r.dir.path, Detail: fmt.Sprintf("the kept versions of tablet %d cannot be read: %v", r.Key.Chain, err)})
					replicas = replicas[1:]
					continue
				}
				for _, it := range res.Kept {
					ask.AfterKey, ask.After = it.Key, it.Row.KeptID()
					if !strings.HasPrefix(it.Key, prefix) {
						return
					}
					it.Row.VersionID = ask.After.String()
					hasBytes := !it.Row.Trace.IsNote && !it.Row.DeleteMarker
					if hasBytes && !yield(&Version{Key: it.Key, Row: &it.Row, AsOf: r.Last.Rev, source: r, span: sp}) {
						return
					}
				}
				if !res.More {
					break
				}
			}
		}
	}
}

func (s *Set) noteProblem(p Problem) {
	if !slices.Contains(s.problems, p) {
		s.problems = append(s.problems, p)
	}
}
