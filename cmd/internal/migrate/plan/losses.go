package plan

// Clients delete a few objects at a time, or a small part of a large bucket. These bounds tell that from a loss.
const (
	// More than half of a bucket is suspicious from fewLosses versions on, and more than a tenth from manyLosses.
	fewLosses  = 10
	manyLosses = 100
)

// Losses divides the versions here by what the source lists under their ids.
type Losses struct {
	// Kept versions have the same date there, and Replaced ones another. Gone ones are not listed.
	Kept, Replaced, Gone int64
}

// Add counts the versions of a key, and reports whether following the source would destroy one of them.
func (l *Losses) Add(p Pair) (isDestructive bool) {
	if len(p.Here) == 0 {
		return false
	}
	history := NewHistory(p)
	var kept, replaced int64
	for _, v := range p.Source {
		switch here := history.Copy(v.ID); {
		case here == nil:
		case here.Modified.Equal(v.Modified):
			kept++
		default:
			replaced++
		}
	}
	l.Kept += kept
	l.Replaced += replaced
	l.Gone += int64(len(p.Here)) - kept - replaced
	return kept < int64(len(p.Here))
}

// Total returns the number of versions here.
func (l Losses) Total() int64 { return l.Kept + l.Replaced + l.Gone }

// IsSuspicious reports whether the source looks as if it had lost data, or had been set up again.
func (l Losses) IsSuspicious() bool {
	isReset := l.Gone > 0 && l.Kept == 0
	return isReset || l.Gone >= fewLosses && l.Gone > l.Total()/2 || l.Gone >= manyLosses && l.Gone > l.Total()/10
}
