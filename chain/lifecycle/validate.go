package lifecycle

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of a configuration. All but MaxNewerNoncurrent are those of Amazon.
const (
	MaxRules = 1000
	// MaxNewerNoncurrent is the maximum of Rule.NewerNoncurrent.
	MaxNewerNoncurrent = math.MaxInt32
	// MaxTags is the maximum number of tags in a filter. No version has more.
	MaxTags = 10

	maxID, maxTagKey, maxTagValue = 255, 128, 256 // characters
	maxPrefix                     = 1024          // bytes
	maxDays                       = math.MaxInt32
)

// ErrorKind classifies an invalid configuration. Amazon has an error code for each kind.
type ErrorKind uint8

// The kinds.
const (
	// Malformed means that elements are missing, or exclude each other.
	Malformed ErrorKind = iota + 1
	// BadValue means that a value is out of range.
	BadValue
	// BadCombination means that valid elements make no sense together.
	BadCombination
)

// Error describes an invalid configuration.
type Error struct {
	Kind ErrorKind
	// Rule is the number of the rule, starting at 1. It is 0 if the error is not about one rule.
	Rule   int
	Detail string
}

// Error implements error.
func (e *Error) Error() string {
	if e.Rule == 0 {
		return "lifecycle configuration: " + e.Detail
	}
	return fmt.Sprintf("lifecycle rule %d: %s", e.Rule, e.Detail)
}

func invalid(kind ErrorKind, detail string) *Error { return &Error{Kind: kind, Detail: detail} }

// Validate returns an *Error for the first defect of the configuration, or nil.
func (c *Config) Validate() error {
	if len(c.Rules) == 0 || len(c.Rules) > MaxRules {
		return invalid(Malformed, "there must be 1 to 1000 rules")
	}
	ids := map[string]bool{}
	for i := range c.Rules {
		r := &c.Rules[i]
		for _, err := range []*Error{checkID(r.ID, ids), r.Filter.check(), r.And.check(), r.checkActions(), r.checkCombination(),
			r.Transition.check(Current), r.NoncurrentTransition.check(Noncurrent), r.checkOrder()} {
			if err != nil {
				err.Rule = i + 1
				return err
			}
		}
		ids[r.ID] = true
	}
	return nil
}

func checkID(id string, taken map[string]bool) *Error {
	switch {
	case id == "" || utf8.RuneCountInString(id) > maxID:
		return invalid(BadValue, "ID must have 1 to 255 characters")
	case taken[id]:
		return invalid(BadValue, "an earlier rule has the same ID")
	}
	return nil
}

func (f *Filter) check() *Error {
	switch {
	case f == nil:
		return nil
	case len(f.prefix()) > maxPrefix:
		return invalid(BadValue, "Prefix must have at most 1024 bytes")
	case f.LargerThan != nil && *f.LargerThan < 0, f.SmallerThan != nil && *f.SmallerThan <= 0:
		return invalid(BadValue, "ObjectSizeGreaterThan must not be negative, and ObjectSizeLessThan must be positive")
	case f.LargerThan != nil && f.SmallerThan != nil && *f.LargerThan >= *f.SmallerThan:
		return invalid(BadCombination, "ObjectSizeGreaterThan must be less than ObjectSizeLessThan")
	case len(f.Tags) > MaxTags:
		return invalid(BadCombination, "a filter can have at most 10 tags")
	}
	for i, t := range f.Tags {
		if t.Key == "" || utf8.RuneCountInString(t.Key) > maxTagKey || utf8.RuneCountInString(t.Value) > maxTagValue {
			return invalid(BadValue, "the key of a tag must have 1 to 128 characters, and its value at most 256")
		}
		if slices.ContainsFunc(f.Tags[:i], func(earlier Tag) bool { return earlier.Key == t.Key }) {
			return invalid(BadCombination, "two tags have the same key")
		}
	}
	return nil
}

func (r *Rule) checkActions() *Error {
	switch {
	case min(r.Days, r.NoncurrentDays, r.AbortDays) < 0 || max(r.Days, r.NoncurrentDays, r.AbortDays) > maxDays:
		return invalid(BadValue, "a number of days must be a positive 32-bit integer")
	case r.Date < 0 || r.Date != RealDay.Start(r.Date):
		return invalid(BadValue, "Date must be at midnight UTC")
	case r.NewerNoncurrent < 0 || r.NewerNoncurrent > MaxNewerNoncurrent:
		return invalid(BadValue, "NewerNoncurrentVersions must be a positive 32-bit integer")
	case r.Days > 0 && r.Date > 0, r.removesMarkers() && (r.Days > 0 || r.Date > 0):
		return invalid(Malformed, "Expiration can have only one of Days, Date and ExpiredObjectDeleteMarker")
	case max(r.Days, r.Date, r.NoncurrentDays, r.NewerNoncurrent, r.AbortDays) == 0 && r.ExpiredMarkers == nil &&
		r.Transition == nil && r.NoncurrentTransition == nil:
		return invalid(BadCombination, "a rule needs at least one action")
	}
	return nil
}

func (t *Transition) check(of Target) *Error {
	switch {
	case t == nil:
		return nil
	case t.Days < 0 || t.Days > maxDays:
		return invalid(BadValue, "the days of a transition must be a 32-bit integer that is not negative")
	case t.Date < 0 || t.Date != RealDay.Start(t.Date):
		return invalid(BadValue, "Date must be at midnight UTC")
	case t.NewerNoncurrent < 0 || t.NewerNoncurrent > MaxNewerNoncurrent:
		return invalid(BadValue, "NewerNoncurrentVersions must be a positive 32-bit integer")
	case t.Date > 0 && (t.Days > 0 || of == Noncurrent), t.NewerNoncurrent > 0 && of == Current:
		return invalid(Malformed, "Transition takes Days or a Date, and NoncurrentVersionTransition takes NoncurrentDays and NewerNoncurrentVersions")
	}
	return nil
}

// checkOrder refuses a transition that is not earlier than the expiry of the same rule. A date cannot be compared with days.
func (r *Rule) checkOrder() *Error {
	switch t, n := r.Transition, r.NoncurrentTransition; {
	case t != nil && r.Days > 0 && t.Days >= r.Days:
		return invalid(BadValue, "'Days' in the Expiration action must be greater than 'Days' in the Transition action")
	case t != nil && r.Date > 0 && t.Date >= r.Date:
		return invalid(BadValue, "'Date' in the Expiration action must be later than 'Date' in the Transition action")
	case n != nil && r.NoncurrentDays > 0 && n.Days >= r.NoncurrentDays:
		return invalid(BadValue, "'NoncurrentDays' in the NoncurrentVersionExpiration action must be greater than "+
			"'NoncurrentDays' in the NoncurrentVersionTransition action")
	}
	return nil
}

func (r *Rule) checkCombination() *Error {
	onlyPrefix := !r.hasTags() && !r.Filter.hasSize() && !r.And.hasSize()
	switch {
	case r.Legacy && (r.And != nil || !onlyPrefix):
		return invalid(Malformed, "a rule has either a Prefix or a Filter")
	case !strings.HasPrefix(r.prefix(), min(r.Filter.prefix(), r.And.prefix())):
		return invalid(Malformed, "the prefixes of the filter exclude each other")
	case r.AbortDays > 0 && !onlyPrefix:
		return invalid(BadCombination, "AbortIncompleteMultipartUpload cannot be combined with tags or sizes")
	case r.removesMarkers() && !onlyPrefix:
		return invalid(BadCombination, "ExpiredObjectDeleteMarker cannot be combined with tags or sizes")
	}
	return nil
}
