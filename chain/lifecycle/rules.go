package lifecycle

import (
	"slices"
	"strings"

	"catena/chain"
)

// SettingName is the name of the bucket setting that contains an encoded Config.
const SettingName = "lifecycle"

// Config is the lifecycle configuration of a bucket. It keeps the form in which the client wrote it, because tools such as
// Terraform compare what they read with what they wrote.
type Config struct {
	Rules []Rule
	// TransitionMinimum is the header x-amz-transition-default-minimum-object-size. It has no effect.
	TransitionMinimum string
}

// Rule selects versions and uploads, and defines when they expire. An action is absent if its field is zero.
type Rule struct {
	ID      string
	Enabled bool
	// Filter selects what the rule applies to. And is the element of that name within the filter. Both must match.
	Filter Filter
	And    *Filter
	// Legacy means that the rule has a prefix of its own instead of a filter, or neither. The prefix is in Filter.
	Legacy bool

	// Days and Date expire the current version, at an age or at a midnight UTC. Days also removes a delete marker of that age
	// that is the only version of its key.
	Days, Date int64
	// ExpiredMarkers removes such a marker at any age, if it is true.
	ExpiredMarkers *bool
	// NoncurrentDays removes a version that has been noncurrent for so long, if at least NewerNoncurrent noncurrent versions
	// are newer. With only NewerNoncurrent, the age is 0 days.
	NoncurrentDays, NewerNoncurrent int64
	// AbortDays aborts an upload at that age.
	AbortDays int64
	// Transition moves the current version to the coded storage class, and NoncurrentTransition the others.
	Transition, NoncurrentTransition *Transition
}

// Transition defines when a version moves to the coded storage class. Its fields work like those of an expiry, but Days may be 0.
type Transition struct {
	// Date is only for the current version, and NewerNoncurrent only for the others.
	Days, Date, NewerNoncurrent int64
}

// HasTransitions reports whether any rule has a transition.
func HasTransitions(rules []Rule) bool {
	return slices.ContainsFunc(rules, func(r Rule) bool { return r.Transition != nil || r.NoncurrentTransition != nil })
}

// Feature returns the feature level that the rules need besides that of all settings, or 0. Releases without that level refuse to
// decode the rules.
func Feature(rules []Rule) uint32 {
	const earlierLimit = 100
	for _, r := range rules {
		if r.NewerNoncurrent > 0 && r.NoncurrentDays == 0 || r.NewerNoncurrent > earlierLimit ||
			r.NoncurrentTransition != nil && r.NoncurrentTransition.NewerNoncurrent > earlierLimit {
			return chain.FeatureKeepVersions
		}
	}
	return 0
}

// TransitionsUnder returns the IDs of the enabled rules whose transitions may apply to keys with a prefix.
func TransitionsUnder(rules []Rule, prefix string) (ids []string) {
	for i, r := range rules {
		overlaps := strings.HasPrefix(prefix, r.prefix()) || strings.HasPrefix(r.prefix(), prefix)
		if r.Enabled && overlaps && HasTransitions(rules[i:i+1]) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// Filter is a set of conditions that must all hold. Nil fields are absent.
type Filter struct {
	Prefix *string
	Tags   []Tag
	// LargerThan and SmallerThan are exclusive bounds of the size.
	LargerThan, SmallerThan *int64
}

// Tag is a tag of a version.
type Tag struct{ Key, Value string }

func (f *Filter) prefix() string {
	if f == nil || f.Prefix == nil {
		return ""
	}
	return *f.Prefix
}

func (f *Filter) hasTags() bool { return f != nil && len(f.Tags) > 0 }

func (f *Filter) hasSize() bool { return f != nil && (f.LargerThan != nil || f.SmallerThan != nil) }

func (f *Filter) matches(v *Version) bool {
	if f == nil {
		return true
	}
	if !strings.HasPrefix(v.Key, f.prefix()) || f.LargerThan != nil && v.Size <= *f.LargerThan || f.SmallerThan != nil && v.Size >= *f.SmallerThan {
		return false
	}
	for _, t := range f.Tags {
		if !slices.Contains(v.Tags, t) {
			return false
		}
	}
	return true
}

// prefix returns the prefix of all keys that the rule can match. Of two valid prefixes, one extends the other.
func (r *Rule) prefix() string { return max(r.Filter.prefix(), r.And.prefix()) }

func (r *Rule) hasTags() bool { return r.Filter.hasTags() || r.And.hasTags() }

func (r *Rule) removesMarkers() bool { return r.ExpiredMarkers != nil && *r.ExpiredMarkers }

// Target is a set of the kinds of things that expire.
type Target uint8

// The targets.
const (
	// Current is the current version of a key.
	Current Target = 1 << iota
	// Noncurrent is a version or delete marker that is not the newest of its key.
	Noncurrent
	// OnlyMarker is a delete marker that is the only version of its key.
	OnlyMarker
	// Upload is an unfinished multipart upload.
	Upload
)

// targets returns what the rule can expire.
func (r *Rule) targets() (t Target) {
	if !r.Enabled {
		return 0
	}
	if r.Days > 0 || r.Date > 0 {
		t |= Current
	}
	if r.NoncurrentDays > 0 || r.NewerNoncurrent > 0 {
		t |= Noncurrent
	}
	if r.removesMarkers() || r.Days > 0 && !r.hasTags() {
		t |= OnlyMarker
	}
	if r.AbortDays > 0 {
		t |= Upload
	}
	return t
}

// concerns returns what the rule can expire or move to another class.
func (r *Rule) concerns() Target {
	t := r.targets()
	if r.Enabled && r.Transition != nil {
		t |= Current
	}
	if r.Enabled && r.NoncurrentTransition != nil {
		t |= Noncurrent
	}
	return t
}

// Scope is a range of keys with the rules that can apply to them.
type Scope struct {
	Prefix string
	Rules  []Rule
	// Targets is what the rules can expire or move. UsesTags reports whether any of them depends on tags.
	Targets  Target
	UsesTags bool
}

// Scopes returns the ranges in which an enabled rule can expire or move one of the targets. They are disjoint and in the order of keys.
func Scopes(rules []Rule, targets Target) (scopes []Scope) {
	rules = slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.concerns()&targets == 0 })
	slices.SortStableFunc(rules, func(a, b Rule) int { return strings.Compare(a.prefix(), b.prefix()) })
	for _, r := range rules {
		if len(scopes) == 0 || !strings.HasPrefix(r.prefix(), scopes[len(scopes)-1].Prefix) {
			scopes = append(scopes, Scope{Prefix: r.prefix()})
		}
		s := &scopes[len(scopes)-1]
		s.Rules, s.Targets, s.UsesTags = append(s.Rules, r), s.Targets|r.concerns(), s.UsesTags || r.hasTags()
	}
	return scopes
}
