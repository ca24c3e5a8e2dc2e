package plan

// Clients delete a few objects at a time, or a small part of a large bucket. These bounds tell that from a loss.
const (
	// More than a quarter of a bucket is suspicious from fewLosses versions on, and more than a tenth from manyLosses.
	fewLosses  = 10
	manyLosses = 100
)

// Losses divides the versions at the target by what the source lists under their ids.
type Losses struct {
	// Kept versions have the same date at the source, Replaced ones a later, and Reverted ones an earlier. Gone ones are not listed.
	Kept, Replaced, Reverted, Gone int64
	// Added counts the versions that only the source has.
	Added int64
	// Origin needs to be known only if no version is kept.
	Origin Origin
}

// Origin is what its creation date says about the source's bucket.
type Origin int

// The origins.
const (
	UnknownOrigin Origin = iota
	Original
	Recreated
)

// Add counts the versions of a key, and reports whether following the source would destroy one of them.
func (l *Losses) Add(p Pair) (isDestructive bool) {
	history := NewHistory(p)
	var kept, listed int64
	for _, v := range p.Source {
		copied := history.Copy(v.ID)
		if copied == nil {
			l.Added++
			continue
		}
		listed++
		switch v.Modified.Compare(copied.Modified) {
		case 0:
			kept++
		case 1:
			l.Replaced++
		default:
			l.Reverted++
		}
	}
	l.Kept += kept
	l.Gone += int64(len(p.Target)) - listed
	return kept < int64(len(p.Target))
}

// Total returns the number of versions at the target.
func (l Losses) Total() int64 { return l.Kept + l.Replaced + l.Reverted + l.Gone }

// IsSuspicious reports whether the source looks as if it had lost data, had returned to an older state, or had been set up again.
func (l Losses) IsSuspicious() bool {
	hasLostMany := l.Gone >= fewLosses && l.Gone > l.Total()/4 || l.Gone >= manyLosses && l.Gone > l.Total()/10
	return hasLostMany || l.Reverted > 0 || l.isReset()
}

func (l Losses) isReset() bool {
	switch {
	case l.Kept > 0:
		return false
	case l.Origin == Recreated:
		return l.Total() > 0
	case l.Origin == Original && l.Added > 0: // a small queue changes all its keys
		return false
	}
	return l.Gone > 0
}
