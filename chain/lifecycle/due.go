package lifecycle

// Day is the length of a day in milliseconds. Days begin at its multiples.
type Day int64

// RealDay is the day of the calendar, in UTC. Only tests use a shorter one.
const RealDay Day = 24 * 3600_000

// Start returns the midnight at or before a time.
func (d Day) Start(t int64) int64 { return t - t%int64(d) }

// after returns the first midnight that is more than the given number of days after a time, as at Amazon.
func (d Day) after(t, days int64) int64 { return d.Start(t) + (days+1)*int64(d) }

// Version is what rules need to know about a version, a delete marker or an upload. Markers and uploads have no size and no tags.
type Version struct {
	// Target has exactly one bit.
	Target Target
	Key    string
	Size   int64
	Tags   []Tag
	// Since is when it was created. For Noncurrent, it is when the next newer version was created.
	Since int64
	// Newer is the number of newer noncurrent versions, for Noncurrent.
	Newer int64
}

// Due returns the earliest time at which a rule expires the version, and that rule. The rule is nil if there is none.
func Due(rules []Rule, v *Version, day Day) (due int64, by *Rule) {
	for i := range rules {
		r := &rules[i]
		if r.targets()&v.Target == 0 || !r.Filter.matches(v) || !r.And.matches(v) {
			continue
		}
		if t, ok := r.due(v, day); ok && (by == nil || t < due) {
			due, by = t, r
		}
	}
	return due, by
}

// due returns when a version expires that the rule targets and matches.
func (r *Rule) due(v *Version, day Day) (t int64, ok bool) {
	switch {
	case v.Target == Upload:
		return day.after(v.Since, r.AbortDays), true
	case v.Target == Noncurrent:
		return day.after(v.Since, r.NoncurrentDays), v.Newer >= r.NewerNoncurrent
	case r.Days > 0:
		return day.after(v.Since, r.Days), true
	case v.Target == OnlyMarker:
		return v.Since, true
	}
	return r.Date, true
}

// IsTransitionDue reports whether a rule has moved a version to the coded class by now. Its target is Current or Noncurrent.
func IsTransitionDue(rules []Rule, v *Version, day Day, now int64) bool {
	for i := range rules {
		r := &rules[i]
		t := r.Transition
		if v.Target == Noncurrent {
			t = r.NoncurrentTransition
		}
		if r.Enabled && t != nil && t.isDue(v, day, now) && r.Filter.matches(v) && r.And.matches(v) {
			return true
		}
	}
	return false
}

func (t *Transition) isDue(v *Version, day Day, now int64) bool {
	if t.Date > 0 {
		return t.Date <= now
	}
	return day.after(v.Since, t.Days) <= now && v.Newer >= t.NewerNoncurrent
}
