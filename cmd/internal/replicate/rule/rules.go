package rule

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"catena/cmd/internal/copying/plan"
)

// MaxRules is the number of rules that a replication may have.
const MaxRules = 100

// Rule selects versions, and which of their deletions the target follows. It also applies to the objects that exist already.
type Rule struct {
	ID string `json:"id,omitempty"`
	// Priority decides between rules that match. The highest wins, and of equal ones the first.
	Priority   int    `json:"priority,omitempty"`
	IsDisabled bool   `json:"disabled,omitempty"`
	Prefix     string `json:"prefix,omitempty"`
	// Tags must all be among those of a version.
	Tags        map[string]string `json:"tags,omitempty"`
	SkipMarkers bool              `json:"skip_markers,omitempty"`
	// Deletes makes the target follow the deletions that destroy data.
	Deletes bool `json:"deletes,omitempty"`
	// StorageClass is requested from a foreign target.
	StorageClass string `json:"storage_class,omitempty"`
}

// Rules are the rules of one replication.
type Rules []Rule

// Check returns the first thing that is wrong with the rules.
func (rules Rules) Check() error {
	if len(rules) > MaxRules {
		return fmt.Errorf("there are %d rules, and a target can have %d", len(rules), MaxRules)
	}
	for i, r := range rules {
		_, hasEmptyTag := r.Tags[""]
		switch {
		case len(r.ID) > 255:
			return fmt.Errorf("the id of rule %d has more than 255 bytes", i+1)
		case r.ID != "" && slices.ContainsFunc(rules[:i], func(earlier Rule) bool { return earlier.ID == r.ID }):
			return fmt.Errorf("two rules have the id %q", r.ID)
		case len(r.Prefix) > 1024 || !utf8.ValidString(r.Prefix):
			return fmt.Errorf("the prefix of rule %d is not the start of a key", i+1)
		case hasEmptyTag || len(r.Tags) > 10:
			return fmt.Errorf("rule %d has a tag without a name, or more than 10 tags", i+1)
		case r.StorageClass != "" && !isWord(r.StorageClass, 64):
			return fmt.Errorf("%.80q is not the name of a storage class", r.StorageClass)
		}
	}
	return nil
}

// Enabled returns the rules that have an effect.
func (rules Rules) Enabled() Rules {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.IsDisabled })
}

// Match returns the rule for a version, or nil.
func (rules Rules) Match(key string, tags map[string]string) *Rule {
	var best *Rule
	for i := range rules {
		r := &rules[i]
		if r.covers(key) && r.hasTagsOf(tags) && (best == nil || r.Priority > best.Priority) {
			best = r
		}
	}
	return best
}

// Covers reports whether a rule can match some version of a key.
func (rules Rules) Covers(key string) bool {
	return slices.ContainsFunc(rules, func(r Rule) bool { return r.covers(key) })
}

func (r *Rule) covers(key string) bool { return !r.IsDisabled && strings.HasPrefix(key, r.Prefix) }

func (r *Rule) hasTagsOf(tags map[string]string) bool {
	for name, want := range r.Tags {
		if value, ok := tags[name]; !ok || value != want {
			return false
		}
	}
	return true
}

// HasTags reports whether a rule depends on tags.
func (rules Rules) HasTags() bool {
	return slices.ContainsFunc(rules, func(r Rule) bool { return !r.IsDisabled && len(r.Tags) > 0 })
}

// HasDeletes reports whether a rule follows permanent deletions.
func (rules Rules) HasDeletes() bool {
	return slices.ContainsFunc(rules, func(r Rule) bool { return !r.IsDisabled && r.Deletes })
}

// Prefix returns the longest text with which all covered keys begin.
func (rules Rules) Prefix() string {
	enabled := rules.Enabled()
	if len(enabled) == 0 {
		return ""
	}
	prefix := enabled[0].Prefix
	for _, r := range enabled {
		for !strings.HasPrefix(r.Prefix, prefix) || !utf8.ValidString(prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}

// Prefixes returns those of the enabled rules in order, except each that another one covers.
func (rules Rules) Prefixes() (prefixes []string) {
	enabled := rules.Enabled()
	slices.SortFunc(enabled, func(a, b Rule) int { return strings.Compare(a.Prefix, b.Prefix) })
	for _, r := range enabled {
		if len(prefixes) == 0 || !strings.HasPrefix(r.Prefix, prefixes[len(prefixes)-1]) {
			prefixes = append(prefixes, r.Prefix)
		}
	}
	return prefixes
}

// Of returns the rule for each version of a key, or nil for one that is not copied. The versions are oldest first, and have their
// details. A delete marker has no tags, so it counts as having those of the version that it hides.
func (rules Rules) Of(versions []plan.Version) []*Rule {
	matches := make([]*Rule, len(versions))
	var tags map[string]string
	for i, v := range versions {
		if !v.Marker {
			tags = v.Tags
		}
		if r := rules.Match(v.Key, tags); r != nil && (!v.Marker || !r.SkipMarkers) {
			matches[i] = r
		}
	}
	return matches
}
