package tablet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// Limits of subscribers.
const (
	// MaxSubscribers is the number of slots of a bucket.
	MaxSubscribers = 32
	// MaxSubscriberBytes limits the encoded subscribers of a bucket. Every command and query decodes them.
	MaxSubscriberBytes = 48 << 10
	// DefaultMaxChanges and DefaultMaxChangeBytes are the default bounds of a subscriber's backlog in one tablet.
	DefaultMaxChanges     = 2_000_000
	DefaultMaxChangeBytes = 1 << 30
)

// Subscriber gets a change row for each write to its bucket that matches one of its filters.
type Subscriber struct {
	// ID is random and never 0. It tells apart the subscribers that have had one slot.
	ID   uint64
	Slot uint8
	// Name names the target. No two subscribers of a bucket have the same Name and IsReplica.
	Name    string
	Filters []Filter
	// MaxRows and MaxBytes bound the pending rows in each tablet, and separately those that are set aside. 0 stands for the default.
	MaxRows, MaxBytes int64
	// IsReplica makes the subscriber get imports too, and holds back the expiry of keys that it has not handled. Its rows have
	// neither an origin nor metadata.
	IsReplica bool
	// IsIncomplete is set for a replica that may lack versions without a change row, as during its first copy.
	IsIncomplete bool
	// Settings is opaque to tablets.
	Settings []byte
}

// Bound returns the limits of the backlog in each tablet.
func (s *Subscriber) Bound() (rows, bytes int64) {
	return cmp.Or(s.MaxRows, DefaultMaxChanges), cmp.Or(s.MaxBytes, DefaultMaxChangeBytes)
}

// match returns the first filter that matches a change, or nil.
func (s *Subscriber) match(kind ChangeKind, key string) *Filter {
	for i := range s.Filters {
		if s.Filters[i].Matches(kind, key) {
			return &s.Filters[i]
		}
	}
	return nil
}

// replicates reports whether the subscriber is a replica of a key.
func (s *Subscriber) replicates(key string) bool {
	return s.IsReplica && s.match(AllChanges, key) != nil
}

// Filter selects changes.
type Filter struct {
	// ID is the id of the rule. It becomes Change.Rule.
	ID             string
	Kinds          ChangeKind
	Prefix, Suffix string
	// HasWildcards makes each * in Prefix and Suffix stand for any text.
	HasWildcards bool
}

// Matches reports whether the filter selects a key, and one of a set of kinds.
func (f *Filter) Matches(kind ChangeKind, key string) bool {
	switch {
	case f.Kinds&kind == 0:
		return false
	case f.HasWildcards:
		return matchesPattern(f.Prefix+"*"+f.Suffix, key)
	}
	return strings.HasPrefix(key, f.Prefix) && strings.HasSuffix(key, f.Suffix)
}

// matchesPattern reports whether a key matches a pattern with at least one *.
func matchesPattern(pattern, key string) bool {
	head, pattern, _ := strings.Cut(pattern, "*")
	key, ok := strings.CutPrefix(key, head)
	for ok {
		piece, rest, hasMore := strings.Cut(pattern, "*")
		if !hasMore {
			return strings.HasSuffix(key, piece)
		}
		pattern = rest
		_, key, ok = strings.Cut(key, piece)
	}
	return false
}

// CheckSubscribers returns an error unless a bucket can have these subscribers.
func CheckSubscribers(list []Subscriber) error {
	if len(list) > MaxSubscribers {
		return fmt.Errorf("%d targets, but a bucket can have %d", len(list), MaxSubscribers)
	}
	for i := range list {
		s := &list[i]
		if s.ID == 0 || s.Slot >= MaxSubscribers || s.MaxRows < 0 || s.MaxBytes < 0 || s.Name == "" || len(s.Name) > maxName {
			return fmt.Errorf("target %q has an invalid name, id, slot or bound", s.Name)
		}
		isSame := func(o Subscriber) bool { return o.Slot == s.Slot || o.Name == s.Name && o.IsReplica == s.IsReplica }
		if slices.ContainsFunc(list[:i], isSame) {
			return fmt.Errorf("target %q or its slot occurs twice", s.Name)
		}
		isTooLong := func(f Filter) bool { return max(len(f.ID), len(f.Prefix), len(f.Suffix)) > maxName }
		if slices.ContainsFunc(s.Filters, isTooLong) {
			return fmt.Errorf("a rule for target %q has an id, prefix or suffix of more than %d bytes", s.Name, maxName)
		}
	}
	if size := len(encSubscribers(list)); size > MaxSubscriberBytes {
		return fmt.Errorf("the rules take %d bytes, but a bucket has room for %d", size, MaxSubscriberBytes)
	}
	return nil
}

func checkSubscribers(list []Subscriber) string {
	if err := CheckSubscribers(list); err != nil {
		return err.Error()
	}
	return ""
}

// SameSubscribers reports whether two lists are equal.
func SameSubscribers(a, b []Subscriber) bool {
	return slices.Equal(encSubscribers(a), encSubscribers(b))
}

// subscriberAt returns the subscriber in a slot, or nil. r may be nil.
func (r *BucketRow) subscriberAt(slot uint8) *Subscriber {
	if r == nil {
		return nil
	}
	for i := range r.Subscribers {
		if r.Subscribers[i].Slot == slot {
			return &r.Subscribers[i]
		}
	}
	return nil
}

// FeedID identifies the changes of one bucket for one subscriber.
type FeedID struct {
	Bucket     chain.BucketID
	Slot       uint8
	Subscriber uint64
}

// Feed is a subscriber with its bucket.
type Feed struct {
	Bucket                    chain.BucketID
	BucketName, Owner, Region string
	// IsDeleted is set if the bucket is deleted, or is being deleted. Its rows are still delivered.
	IsDeleted  bool
	Subscriber Subscriber
}

// ID returns the id of the feed.
func (f *Feed) ID() FeedID { return FeedID{f.Bucket, f.Subscriber.Slot, f.Subscriber.ID} }

// Feed returns the feed of one of the row's subscribers.
func (r *BucketRow) Feed(bucket chain.BucketID, s *Subscriber) Feed {
	return Feed{Bucket: bucket, BucketName: r.Name, Owner: r.Owner, Region: r.Region, IsDeleted: r.Closed, Subscriber: *s}
}
