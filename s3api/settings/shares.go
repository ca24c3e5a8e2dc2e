package settings

import "github.com/google/btree"

// share is the part of a cache that the buckets of one account occupy.
type share struct {
	owner   string
	bytes   int
	buckets map[string]struct{}
}

// shares tracks which account occupies the most memory. It holds no empty share.
type shares struct {
	byOwner map[string]*share
	bySize  *btree.BTreeG[*share]
}

func newShares() shares {
	less := func(a, b *share) bool { return a.bytes < b.bytes || a.bytes == b.bytes && a.owner < b.owner }
	return shares{byOwner: map[string]*share{}, bySize: btree.NewG(16, less)}
}

// add charges a bucket to its owner, and returns the owner's share.
func (all shares) add(owner, bucket string, bytes int) *share {
	s := all.byOwner[owner]
	if s == nil {
		s = &share{owner: owner, buckets: map[string]struct{}{}}
		all.byOwner[owner] = s
	}
	s.buckets[bucket] = struct{}{}
	all.resize(s, bytes)
	return s
}

// remove undoes add. s may be nil.
func (all shares) remove(s *share, bucket string, bytes int) {
	if s != nil {
		delete(s.buckets, bucket)
		all.resize(s, -bytes)
	}
}

func (all shares) resize(s *share, growth int) {
	all.bySize.Delete(s)
	s.bytes += growth
	if len(s.buckets) == 0 {
		delete(all.byOwner, s.owner)
	} else {
		all.bySize.ReplaceOrInsert(s)
	}
}

// victim returns a random bucket of the largest share, or false if there is none.
func (all shares) victim() (string, bool) {
	if s, ok := all.bySize.Max(); ok {
		for bucket := range s.buckets {
			return bucket, true
		}
	}
	return "", false
}
