package adminapi

import "slices"

// Finding is one cause that an operator should know about. `catena status` and the console show nothing but these as advice.
type Finding struct {
	// Kind names the cause, such as `disk_failed`, `host_down` or `obstacle`; see [Findings](#findings). Later releases may add kinds.
	Kind  FindingKind `json:"kind"`
	Level Level       `json:"level"` // `notice`, `warning` or `danger`
	Title string      `json:"title"` // a sentence, for people
	// Lines are to be read before the step, for people.
	Lines []string `json:"lines,omitempty"`
	// Details has errors, times and other ways out, for people. Nothing that can cost data is only here.
	Details []string `json:"details,omitempty"`
	Step    string   `json:"step,omitempty"`    // what to do next, for people
	Command string   `json:"command,omitempty"` // the command that takes the step, if there is one
	// Action is `replace`, `remove`, `scrub`, `resume`, `maintain`, `targets` or `replication`, if the console has a page for the step.
	Action string   `json:"action,omitempty"`
	Stores []string `json:"stores,omitempty"` // the stores that it is about
	Hosts  []string `json:"hosts,omitempty"`  // the hosts that it is about
	// IsStanding is true if it follows from the set-up or from the past, so that it is no news.
	IsStanding bool `json:"standing,omitempty"`
	// IsConsequence is true if it follows from other findings: the state of a repair, or what must not be done meanwhile.
	IsConsequence bool `json:"consequence,omitempty"`
	IsAwaited     bool `json:"awaited,omitempty"`        // true if `catena status --wait` waits for its end
	EndsByItself  bool `json:"ends_by_itself,omitempty"` // true if it is known to end without an operator
}

// IsNews reports whether something has gone wrong that an operator should hear of without asking.
func (f Finding) IsNews() bool { return f.Level >= Warning && !f.IsStanding && !f.IsConsequence }

// FindingKind names the cause of a Finding.
type FindingKind string

// Level is the urgency of a condition.
type Level int

// The levels, in rising order.
const (
	Good Level = iota
	Notice
	Warning
	Danger
)

var levelNames = []string{"good", "notice", "warning", "danger"}

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(levelNames[l]), nil }

// UnmarshalText implements encoding.TextUnmarshaler. A level that a later release has added counts as a warning.
func (l *Level) UnmarshalText(text []byte) error {
	if *l = Level(slices.Index(levelNames, string(text))); *l < Good {
		*l = Warning
	}
	return nil
}
