package removal

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// many is the number of identities of one kind that no ordinary revocation removes at once.
	many = 10
	// maxNamed bounds the names in the text of an Error.
	maxNamed = 50
)

// Loss is an imported identity that a pass would remove or disable, because the source no longer has it.
type Loss struct {
	// Kind is a noun, such as "user" or "key". The keys of a lost user are no further losses.
	Kind, Name string
	// Imported is when the identity arrived, on this cluster's clock.
	Imported time.Time
	// IsNewSecret is set for a key that the source has with another secret. A healthy source may replace any number of those.
	IsNewSecret bool
}

func (l Loss) String() string {
	if l.IsNewSecret {
		return fmt.Sprintf("the secret of %s %q", l.Kind, l.Name)
	}
	return fmt.Sprintf("%s %q", l.Kind, l.Name)
}

// Tally compares the imported identities with the source. Its zero value is empty.
type Tally struct {
	Losses []Loss
	kept   map[string]int
}

// Keep counts an imported identity that the source still has.
func (t *Tally) Keep(kind string) {
	if t.kept == nil {
		t.kept = map[string]int{}
	}
	t.kept[kind]++
}

// Lose adds a loss.
func (t *Tally) Lose(l Loss) { t.Losses = append(t.Losses, l) }

// Check returns an *Error unless the losses look like ordinary revocations. The source is known not to have been reset since
// intactSince, which is zero if nothing is known.
func (t *Tally) Check(intactSince time.Time) error {
	isUnexplained := func(l Loss) bool { return intactSince.IsZero() || l.Imported.Before(intactSince.Truncate(time.Second)) }
	if slices.ContainsFunc(t.Losses, isUnexplained) {
		return &Error{Losses: t.Losses, LooksReset: true}
	}
	lost := map[string]int{}
	for _, l := range t.Losses {
		if !l.IsNewSecret {
			lost[l.Kind]++
		}
	}
	for kind, n := range lost {
		if n >= many || n > 1 && n >= t.kept[kind] {
			return &Error{Losses: t.Losses}
		}
	}
	return nil
}

// Error stops a pass before it changes any identity.
type Error struct {
	Losses []Loss
	// LooksReset is set if the source has none of the buckets that it had when the identities arrived.
	LooksReset bool
}

func (e *Error) Error() string {
	var names []string
	for _, l := range e.Losses[:min(len(e.Losses), maxNamed)] {
		names = append(names, l.String())
	}
	if more := len(e.Losses) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	cause := "the source lacks many identities at once"
	if e.LooksReset {
		cause = "the source looks empty or reset"
	}
	return fmt.Sprintf("%s, so no user, key or policy was changed here. These would go: %s. "+
		"If the source has really removed them, repeat the command with --accept-removals", cause, strings.Join(names, ", "))
}
