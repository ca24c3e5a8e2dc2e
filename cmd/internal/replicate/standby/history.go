package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
)

// The history has an entry for each state of each item of the catalog. Its name tells when the state arrived, so finding the catalog
// of a time opens only the entries of that catalog, however many a source has added since.
const (
	historySpace = "standby-history"
	// reportSpace has a progress report for each minute, named by its time.
	reportSpace = "standby-claims"
	reportEvery = time.Minute
	// removed is the digest of an item that the source no longer has.
	removed = "-"
	// maxItems and maxCatalog bound the memory that a source can make its standby use.
	maxItems, maxCatalog = 500_000, 256 << 20
	// present is a time after all entries.
	present = math.MaxInt64
)

// state is the name of an entry of the history.
type state struct {
	item string
	// arrived is in milliseconds since 1970, by this site's clock.
	arrived int64
	digest  string
}

func timeName(ms int64) string { return fmt.Sprintf("%016x", ms) }

func (st state) String() string { return st.item + " " + timeName(st.arrived) + " " + st.digest }

// eachState visits the states by item, and the oldest first.
func (s *Service) eachState(ctx context.Context, visit func(state) error) error {
	return s.own.EachName(ctx, historySpace, "", func(name string) error {
		item, rest, _ := strings.Cut(name, " ")
		digits, digest, _ := strings.Cut(rest, " ")
		arrived, err := strconv.ParseInt(digits, 16, 64)
		if err != nil {
			return fmt.Errorf("entry %q of the history: %w", name, err)
		}
		return visit(state{item: item, arrived: arrived, digest: digest})
	})
}

// statesAt returns the last state of each item up to a time. That may be its removal.
func (s *Service) statesAt(ctx context.Context, ms int64) (map[string]state, error) {
	states := map[string]state{}
	err := s.eachState(ctx, func(st state) error {
		if st.arrived <= ms {
			states[st.item] = st
		}
		return nil
	})
	return states, err
}

func digestsOf(states map[string]state) map[string]string {
	digests := map[string]string{}
	for item, st := range states {
		if st.digest != removed {
			digests[item] = st.digest
		}
	}
	return digests
}

// openStates returns the catalog of some states. It takes what it can from known, and returns all items for the next call.
func (s *Service) openStates(ctx context.Context, states map[string]state, known map[string][]byte) (c catalog, opened map[string][]byte, err error) {
	c, opened = catalog{}, map[string][]byte{}
	size := 0
	for item, st := range states {
		if st.digest == removed {
			continue
		}
		text, isKnown := known[st.String()]
		if !isKnown {
			e, err := s.own.Get(ctx, historySpace, st.String())
			if err == nil {
				err = e.Err
			}
			if err != nil {
				return nil, nil, fmt.Errorf("read %s from the history: %w", item, err)
			}
			text = e.Secret
		}
		size += len(text)
		if size > maxCatalog {
			return nil, nil, errTooLarge()
		}
		c[item], opened[st.String()] = text, text
	}
	return c, opened, nil
}

func errTooLarge() error {
	return invalid(fmt.Sprintf("A standby takes at most %d buckets, identities and keys, with %d bytes.", maxItems, maxCatalog))
}

// addStates adds the items that have changed to the history. Nil stands for a removal.
func (s *Service) addStates(ctx context.Context, items map[string][]byte) error {
	latest, err := s.statesAt(ctx, present)
	if err != nil {
		return err
	}
	arrived, count := now().UnixMilli(), len(latest)
	for item, text := range items {
		last, isKnown := latest[item]
		st := state{item: item, arrived: max(arrived, last.arrived+1), digest: removed} // the clock may have been set back
		if text != nil {
			st.digest = digestOf(text)
		}
		if st.digest == last.digest || text == nil && !isKnown {
			continue
		}
		if !isKnown {
			count++
		}
		if count > maxItems {
			return errTooLarge()
		}
		if err := put(ctx, s.received, historySpace, st.String(), &registry.Entry{Secret: text}); err != nil {
			return err
		}
	}
	return nil
}

// trimHistory deletes the entries that no time after horizon needs.
func (s *Service) trimHistory(ctx context.Context, horizon time.Time) error {
	var previous state
	err := s.eachState(ctx, func(st state) error {
		if st.arrived > horizon.UnixMilli() {
			return nil
		}
		if previous.item == st.item {
			if err := put(ctx, s.own, historySpace, previous.String(), nil); err != nil {
				return err
			}
		}
		previous = st
		if st.digest != removed {
			return nil
		}
		return put(ctx, s.own, historySpace, st.String(), nil)
	})
	if err != nil {
		return err
	}
	last := ""
	return s.own.EachName(ctx, reportSpace, "", func(name string) (err error) {
		if name > timeName(horizon.UnixMilli()) {
			return nil
		}
		if last != "" {
			err = put(ctx, s.own, reportSpace, last, nil)
		}
		last = name
		return err
	})
}

// replaceReport stores a progress report if it follows or renews the stored one.
func (s *Service) replaceReport(ctx context.Context, c *progressReport, isRenewal bool) error {
	unsaved := cmp.Or(s.unsavedReport.Swap(nil), &progressReport{})
	return s.received.Update(ctx, siteSpace, string(reportRecord), func(e *registry.Entry) (*registry.Entry, error) {
		old, _ := decode[progressReport](e) // a damaged record counts as none
		if old == nil || old.Pairing != c.Pairing {
			old = &progressReport{}
		}
		if isRenewal && c.Number != old.Number || !isRenewal && c.Number != old.Number+1 {
			return nil, errOtherPosition()
		}
		if unsaved.Pairing == c.Pairing {
			old = unsaved
		}
		c.Latest = maxTime(c.Received, old.Latest)
		if c.copiedUpTo().IsZero() {
			c.WasCompleteUpTo = cmp.Or(old.copiedUpTo(), old.WasCompleteUpTo)
		} else if old.copiedUpTo().IsZero() { // a comparison has hidden what the source lacks
			s.isTallyStale.Store(true)
		}
		public, err := json.Marshal(c)
		return &registry.Entry{Public: public}, err
	})
}

// addReport records the newest progress report of the source.
func (s *Service) addReport(ctx context.Context, c progressReport, isRenewal bool) error {
	if isRenewal && s.keepInMemory(ctx, c) {
		return nil
	}
	if err := s.replaceReport(ctx, &c, isRenewal); err != nil {
		return err
	}
	last := &s.lastReport
	isNews := last.Pairing != c.Pairing || last.copiedUpTo().IsZero() || c.Received.Sub(last.Received) >= reportEvery
	isNews = isNews || isRenewal && last.Number != c.Number // it may be the last entry for a long time
	if c.copiedUpTo().IsZero() || !isNews {
		return nil
	}
	c.IsFinal, c.HasHandedOver = false, false // a source can take that back
	c.Health = nil
	if e := c.Except; e != nil { // the names would take too much room
		c.Except = &adminapi.Exceptions{CopiedUpTo: e.CopiedUpTo, Changes: e.Changes, HasMore: true}
	}
	public, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := put(ctx, s.received, reportSpace, timeName(c.Latest.UnixMilli()), &registry.Entry{Public: public}); err != nil {
		return err
	}
	s.lastReport = c
	return nil
}

// reportAt returns the last progress report of a pairing that is known to have arrived by a time, or by now if that is zero. It is zero if there is none.
func (s *Service) reportAt(ctx context.Context, in *inbound, t time.Time) (progressReport, error) {
	c, err := s.readReport(ctx)
	if err == nil && c != nil && !t.IsZero() && maxTime(c.Received, c.Latest).After(t) {
		c, err = s.earlierReport(ctx, t)
	}
	if err != nil || c == nil || c.Pairing != in.Pairing {
		return progressReport{}, err
	}
	if in.State != adminapi.SiteStandby { // a promotion stores the report, even in a full store
		c.IsHeld, c.Health = false, nil
	}
	if c.History != s.history() { // a recovery may have lost what the report covers
		c.WasCompleteUpTo = cmp.Or(c.copiedUpTo(), c.WasCompleteUpTo)
		c.CompleteUpTo, c.IsFinal, c.HasHandedOver = time.Time{}, false, false
		if c.Except != nil {
			c.Except.CopiedUpTo = time.Time{}
		}
	}
	return *c, nil
}

// earlierReport returns nil if the history has no report up to a time.
func (s *Service) earlierReport(ctx context.Context, t time.Time) (*progressReport, error) {
	found := ""
	err := s.own.EachName(ctx, reportSpace, "", func(name string) error {
		if name <= timeName(t.UnixMilli()) {
			found = name
		}
		return nil
	})
	if err != nil || found == "" {
		return nil, err
	}
	e, err := s.own.Get(ctx, reportSpace, found)
	if err != nil {
		return nil, err
	}
	return decode[progressReport](&e)
}
