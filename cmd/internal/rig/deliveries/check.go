package deliveries

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/cmd/internal/events/message"
)

// maxFindings bounds the findings that are described.
const maxFindings = 5

// ErrViolation is wrapped by the errors of Check.
var ErrViolation = errors.New("deliveries: violation")

// Event is a message that a target has received. Removals and delete markers have no ETag.
type Event struct {
	Name                     message.Name
	Version, ETag, Sequencer string
}

// Run is all that Check judges. No event may be waiting in the store.
type Run struct {
	// Ledger omits imports, so any event of one is a finding.
	Ledger map[Path]*History
	// Arrivals has the events of each key in the order of their arrival, with all repeats.
	Arrivals map[Path][]Event
	// Dropped has the number of events that the store reports as dropped, for each target.
	Dropped map[string]int
}

// Counts has the figures of a run.
type Counts struct {
	// Events counts the first arrivals of each name.
	Events           map[message.Name]int
	Repeats, Dropped int
	// Unknown counts the writes with an unknown outcome, and Happened those of them that have taken effect.
	Unknown, Happened int
}

// Total returns the number of first arrivals.
func (c Counts) Total() (n int) {
	for _, count := range c.Events {
		n += count
	}
	return n
}

func (c Counts) String() string {
	return fmt.Sprintf("%d events of %d kinds, %d repeats, %d dropped past the bound, %d of %d unknown writes happened",
		c.Total(), len(c.Events), c.Repeats, c.Dropped, c.Happened, c.Unknown)
}

// Check compares the arrivals with the ledger.
func Check(r Run) (Counts, error) {
	counts := Counts{Events: map[message.Name]int{}}
	paths := slices.AppendSeq(slices.Collect(maps.Keys(r.Ledger)), maps.Keys(r.Arrivals))
	slices.SortFunc(paths, func(a, b Path) int { return cmp.Compare(a.String(), b.String()) })
	var findings []error
	for _, p := range slices.Compact(paths) {
		h := cmp.Or(r.Ledger[p], &History{})
		if err := counts.checkKey(p, h, r.Arrivals[p]); err != nil && len(findings) < maxFindings {
			findings = append(findings, fmt.Errorf("%w: %s: %w\n  ledger: %+v\n  arrivals: %v", ErrViolation, p, err, *h, r.Arrivals[p]))
		}
	}
	if n := r.Dropped[Target]; n > 0 {
		findings = append(findings, fmt.Errorf("%w: %d events were dropped below their bound", ErrViolation, n))
	}
	if n := r.Dropped[BoundedTarget]; n != counts.Dropped && len(findings) == 0 {
		findings = append(findings, fmt.Errorf("%w: %s lacks %d events, but %d are reported as dropped", ErrViolation, BoundedBucket, counts.Dropped, n))
	}
	return counts, errors.Join(findings...)
}

// checkKey checks the arrivals of a key, and counts them.
func (c *Counts) checkKey(p Path, h *History, arrivals []Event) error {
	got, err := firstArrivals(arrivals)
	if err != nil {
		return err
	}
	c.Repeats += len(arrivals) - len(got)
	writes := h.happened(p, len(got) > 0)
	if n := len(h.Writes); n > 0 && h.Writes[n-1].IsUnknown {
		c.Unknown++
		if len(writes) >= n {
			c.Happened++
		}
	}
	for i, w := range writes {
		switch {
		case len(got) > 0 && w.causes(got[0]):
			c.Events[w.Name]++
			got = got[1:]
		case p.Bucket == BoundedBucket:
			c.Dropped++
		default:
			return fmt.Errorf("the event %s of write %d is lost or out of order", w.Name, i)
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("the event %v has no write, or is out of order", got[0])
	}
	return nil
}

func (w *Write) causes(e Event) bool {
	return e.Name == w.Name && e.Version == w.ID && (e.ETag == w.ETag || w.Name == message.Delete)
}

// firstArrivals removes the repeats. A consumer that ignores each event whose sequencer has not grown must miss none.
func firstArrivals(arrivals []Event) (first []Event, _ error) {
	for _, e := range arrivals {
		i := slices.IndexFunc(first, func(f Event) bool { return f.Sequencer == e.Sequencer })
		switch {
		case i >= 0 && first[i] != e:
			return nil, fmt.Errorf("the events %v and %v share a sequencer", first[i], e)
		case i >= 0:
		case len(first) > 0 && e.Sequencer < first[len(first)-1].Sequencer:
			return nil, fmt.Errorf("the event %v first arrived after a newer one", e)
		default:
			first = append(first, e)
		}
	}
	return first, nil
}
