package writer

import (
	"slices"
	"time"
)

// maxSent bounds the tokens of writes with an unknown outcome.
const maxSent = 8

// writesPerBatch is the least length of a batch, in multiples of the time that the write of its position took. A gateway reads the
// record before it joins a batch, so at a slow target none could join a shorter one.
const writesPerBatch = 4

// Record is what a target knows about the writer of a prefix. One that is missing or damaged has no token.
type Record struct {
	Writer string `json:"writer"`
	// Source identifies the bucket that is copied. It is the same at a standby.
	Source   string `json:"source"`
	Position uint64 `json:"position"`
	Token    string `json:"token"`

	Prefix string `json:"-"`
	// Version is the condition for replacing the record. It is empty if the target has none.
	Version string `json:"-"`
}

// State is what a site expects of the writer records at one target. It is zero for a replication from release 0.4, which had none.
type State struct {
	// IsAdded is set if an operator has added the target since it was last read, which allows taking it from another writer.
	// MayOverwrite is set if the operator has also agreed to lose newer copies.
	IsAdded      bool `json:"added,omitempty"`
	MayOverwrite bool `json:"overwrite,omitempty"`

	// Writer is chosen at random whenever the site takes the target over. Prefixes has those whose records it has written since.
	Writer   string   `json:"writer,omitempty"`
	Prefixes []string `json:"prefixes,omitempty"`
	// Since is when this writer began its first position.
	Since time.Time `json:"since,omitzero"`
	// Position is the last one that was begun, and Confirmed the last one that the target has stored.
	Position  uint64 `json:"position,omitempty"`
	Confirmed uint64 `json:"confirmed,omitempty"`
	// Seen has the tokens that the target had last, and Sent those that it may have got since.
	Seen []string `json:"seen,omitempty"`
	Sent []string `json:"sent,omitempty"`
	// Refusal is why the target has not stored the last position.
	Refusal string `json:"refusal,omitempty"`
	// HasFailed is set if the write of the last position has ended in an error. The target may have stored it all the same.
	HasFailed bool `json:"failed,omitempty"`

	// The batch of the last position lasts from AdvancedAt to Until. IsOpen is set if it has writes that need another position after them.
	AdvancedAt time.Time `json:"advanced_at,omitzero"`
	Until      time.Time `json:"until,omitzero"`
	IsOpen     bool      `json:"open,omitempty"`
	// BudgetUsedUntil limits the rate of new positions like a token bucket. Each position moves it ahead by Pace.Average.
	BudgetUsedUntil time.Time `json:"paid_until,omitzero"`
}

// Verdict is what the records of a target mean for a site. Of several, the greatest applies.
type Verdict int

// The verdicts.
const (
	// Current means that the site is the writer, and up to date.
	Current Verdict = iota
	// TargetRolledBack means that the target has gone back in time.
	TargetRolledBack
	// NoRecordYet means that the replication is from release 0.4, and the target has no record yet. The site writes one.
	NoRecordYet
	// NeedsSearch means that the record proves nothing, so the site must search the target for newer objects.
	NeedsSearch
	// SiteRolledBack means that the target has a position that this site has never reached.
	SiteRolledBack
	// Replaced means that the target has another writer.
	Replaced
)

// Check returns the verdict for the records of all prefixes. There are none if the target does not reveal them.
func (s *State) Check(records []Record) Verdict {
	if s.IsAdded && s.Writer == "" || s.MayOverwrite {
		return NeedsSearch
	}
	verdict := Current
	if s.Writer == "" {
		verdict = NoRecordYet
	}
	for _, r := range records {
		verdict = max(verdict, s.check(r))
	}
	return verdict
}

func (s *State) check(r Record) Verdict {
	switch {
	case s.Writer == "" && r.Token == "":
		return NoRecordYet
	case !slices.Contains(s.Prefixes, r.Prefix), r.Token == "" && s.Confirmed > 0:
		return NeedsSearch
	case r.Token == "", slices.Contains(s.Seen, r.Token), slices.Contains(s.Sent, r.Token):
		return Current
	case r.Writer != s.Writer && s.IsAdded:
		return NeedsSearch
	case r.Writer != s.Writer:
		return Replaced
	case r.Position < s.Confirmed:
		return TargetRolledBack
	}
	return SiteRolledBack
}

// TakeOver makes the site a new writer, so that its own snapshots and all earlier writers find another one.
// It keeps Sent, because the record of another gateway's take-over may still be on its way.
func (s *State) TakeOver(writer string) {
	*s = State{Writer: writer, Sent: s.Sent, AdvancedAt: s.AdvancedAt, BudgetUsedUntil: s.BudgetUsedUntil}
}

// Pace bounds how often a position advances. S3 services bill each write, keep each version, or allow one write a second to a name.
type Pace struct {
	// A batch lasts for Shortest, or up to Average at a slow target. After Burst more positions than Average allows, it lasts
	// for Average.
	Shortest, Average time.Duration
	Burst             int
}

// Advance begins the next position, with a new token. records are those that it will replace. The state must be stored before the
// target gets the position.
func (s *State) Advance(prefixes []string, records []Record, token string, now time.Time) {
	if len(records) > 0 {
		s.Seen = nil
	}
	for _, r := range records {
		s.Seen = append(s.Seen, r.Token)
	}
	s.Sent = append(slices.Clone(s.Sent[max(0, len(s.Sent)-maxSent+1):]), token)
	if s.Position == 0 {
		s.Since = now
	}
	s.Position++
	s.HasFailed = false
	s.Prefixes, s.AdvancedAt, s.Until, s.IsAdded = prefixes, now, time.Time{}, false
}

// IsOnItsWay reports whether the write of the last position has begun, and no end of it is known.
func (s *State) IsOnItsWay() bool { return s.Position > 0 && s.Until.IsZero() && !s.HasFailed }

// Fail records that the write of a position has ended in an error, so that no gateway waits for it.
func (s *State) Fail(r Record) {
	if s.isLast(r) {
		s.HasFailed = true
	}
}

// isLast reports whether a record has the last position. Otherwise another gateway has begun the next one.
func (s *State) isLast(r Record) bool { return r.Writer == s.Writer && r.Position == s.Position }

// Finish records that the target has stored a position, or why it refuses to. The batch of that position begins.
func (s *State) Finish(r Record, refusal string, pace Pace, now time.Time) {
	if !s.isLast(r) {
		return
	}
	if refusal == "" {
		s.Confirmed, s.Seen, s.Sent = r.Position, []string{r.Token}, nil
	}
	credit := time.Duration(pace.Burst) * pace.Average
	owed := min(max(s.BudgetUsedUntil.Sub(now), 0), credit) + pace.Average // the upper bound undoes a clock that was ahead
	timeToJoin := writesPerBatch * min(max(now.Sub(s.AdvancedAt), 0), pace.Average/writesPerBatch)
	s.BudgetUsedUntil, s.Until = now.Add(owed), now.Add(max(pace.Shortest, timeToJoin, owed-credit))
	s.AdvancedAt, s.IsOpen, s.Refusal = now, false, refusal
}

// IsInBatch reports whether the batch of the last position is under way. One that lies in the future is not.
func (s *State) IsInBatch(now time.Time, clockSlack time.Duration) bool {
	return now.Before(s.Until) && now.Add(clockSlack).After(s.AdvancedAt)
}
