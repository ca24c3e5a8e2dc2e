package bucketspec

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// EventRule sends the events of the keys with a prefix and a suffix to a target.
type EventRule struct {
	// Target is the name or the id of a target.
	Target string `json:"target"`
	// When has the names of events, or the words of EventFamilies. The default is DefaultEvents.
	When   []string `json:"when,omitempty"`
	Prefix string   `json:"prefix,omitempty"`
	Suffix string   `json:"suffix,omitempty"`
	ID     string   `json:"id,omitempty"`
}

// EventFamily is a word for related events.
type EventFamily struct {
	Word, Pattern string
	// Meaning completes the phrase "an object is".
	Meaning string
}

// EventFamilies has the words that commands, files and the console accept in place of the names of events.
var EventFamilies = []EventFamily{
	{Word: "created", Pattern: "s3:ObjectCreated:*", Meaning: "uploaded or copied"},
	{Word: "removed", Pattern: "s3:ObjectRemoved:*", Meaning: "deleted by a client"},
	{Word: "expired", Pattern: "s3:LifecycleExpiration:*", Meaning: "deleted by a lifecycle rule"},
	{Word: "tagged", Pattern: "s3:ObjectTagging:*", Meaning: "tagged, or loses its tags"},
	{Word: "read", Pattern: "s3:ObjectAccessed:*", Meaning: "read. These events are not stored, and can be lost"},
}

// DefaultEvents lets a consumer follow which objects exist.
var DefaultEvents = []string{"created", "removed", "expired"}

// ParseEvent returns the name for a word of EventFamilies. It returns a name as it is, because only the server knows them all.
func ParseEvent(text string) (string, error) {
	var words []string
	for _, f := range EventFamilies {
		if strings.EqualFold(text, f.Word) {
			return f.Pattern, nil
		}
		words = append(words, f.Word)
	}
	if !strings.HasPrefix(text, "s3:") {
		return "", fmt.Errorf("unknown event %.40q: want %s, or a name like s3:ObjectCreated:Put", text, strings.Join(words, ", "))
	}
	return text, nil
}

// ParseEvents is like ParseEvent for a list, and omits repetitions. An empty list stands for DefaultEvents.
func ParseEvents(when []string) (names []string, err error) {
	if len(when) == 0 {
		when = DefaultEvents
	}
	for _, text := range when {
		name, err := ParseEvent(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// EventWords returns names of events as a list for people, with words where they exist.
func EventWords(names []string) string {
	words := slices.Clone(names)
	for _, f := range EventFamilies {
		if i := slices.Index(words, f.Pattern); i >= 0 {
			words[i] = f.Word
		}
	}
	return strings.Join(words, ", ")
}

// Validate returns an error if no bucket could have the rule.
func (r EventRule) Validate() error {
	if r.Target == "" {
		return errors.New("a rule for events needs a target")
	}
	_, err := ParseEvents(r.When)
	return err
}

// MergeEvents returns the rules of a bucket with own in place of those of an earlier spec.
func MergeEvents(stored, own []EventRule) []EventRule {
	own = slices.Clone(own)
	for i := range own {
		own[i].ID = fmt.Sprint(rulePrefix, i+1)
	}
	return replaceOwn(slices.Clone(stored), own, func(r EventRule) string { return r.ID })
}
