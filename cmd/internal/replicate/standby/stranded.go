package standby

import (
	"context"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
)

// This file finds the copies that their source may have lost. Tablets take each copy for shared, and would let it expire.

// maxReleases bounds the record that a source can make its standby write.
const maxReleases = 64

// period is a time in which a standby hides copies that may exist nowhere else.
type period struct {
	From time.Time `json:"from"`
	// Until is zero while the period lasts.
	Until time.Time `json:"until,omitzero"`
	// Arrived is the time by which all such copies had arrived.
	Arrived time.Time `json:"arrived"`
	// Released is when the source ended its hold, by the source's clock.
	Released time.Time `json:"released_at"`
}

// covers reports whether a copy that was visible until a tablet time may be lost at its source.
func (p period) covers(o *tablet.Object, until int64) bool {
	if o.Trace.Arrived > p.Arrived.UnixMilli() || until+tablet.ClockTolerance < p.From.UnixMilli() {
		return false
	}
	if p.Until.IsZero() || until <= p.Until.UnixMilli()+tablet.ClockTolerance {
		return true
	}
	// The source could not hide a locked copy in time.
	retention := o.Meta.Lock.Retention
	return retention.Mode == tablet.Compliance && retention.Until+tablet.ClockTolerance > p.From.UnixMilli()
}

type periods []period

// readPeriods returns those after the recoveries of a source, and after the pairings with a source whose contents were unknown.
func (s *Service) readPeriods(ctx context.Context) (all periods, _ error) {
	in, err := inboundRecord.read(ctx, s.own)
	if err != nil || in == nil {
		return nil, err
	}
	for _, t := range in.Unshared {
		all = append(all, period{From: t, Arrived: t})
	}
	releases, err := releasesRecord.read(ctx, s.own)
	if err != nil || releases == nil {
		return all, err
	}
	return append(all, *releases...), nil
}

// isStranded reports whether a row that was visible until a tablet time has come from a source, and may be unknown to the present one.
func (all periods) isStranded(o *tablet.Object, until int64) bool {
	return o.Trace.IsCopy && !o.Trace.IsNote && slices.ContainsFunc(all, func(p period) bool { return p.covers(o, until) })
}

// markOnlyCopy completes the trace of a kept row.
func (all periods) markOnlyCopy(o *tablet.Object) {
	o.Trace.IsOnlyCopy = o.Trace.IsOnlyCopy || all.isStranded(o, o.Trace.Until)
}

// lastRelease returns the newest period of releasesRecord, or zero.
func lastRelease(all *[]period) period {
	if all == nil || len(*all) == 0 {
		return period{}
	}
	return (*all)[len(*all)-1]
}

// noteRelease begins a period if the source has ended a hold since the last one. It must precede what the source then hides.
func (s *Service) noteRelease(ctx context.Context, released time.Time) error {
	if released.IsZero() {
		return nil
	}
	isDue := func(last period) bool { return released.After(last.Released) }
	return s.changeReleases(ctx, isDue, func(all []period) []period { return beginPeriod(all, released) })
}

// keepIfForgotten deals with a source that no longer knows its standby. It may have lost that record together with objects, and has
// nothing left to hold. So the operator must consent, and a period begins. The next complete copy ends it.
func (s *Service) keepIfForgotten(ctx context.Context, q *adminapi.AcceptSource) (isForgotten bool, _ error) {
	in, err := inboundRecord.read(ctx, s.own)
	if err != nil {
		return false, err
	}
	hasCopies := in != nil && in.State == adminapi.SiteStandby && in.Source == q.Source.ID && !in.Since.IsZero()
	if !hasCopies || q.Source.Standby == s.cfg.Site {
		return false, nil
	}
	if !q.TakeOver {
		return true, refuse("the source no longer knows this standby, as after `catena replicate unpair` or a loss of data there. " +
			"Pairing hides the objects and buckets that the source lacks, and removes the users and settings that it lacks. " +
			"If the source has lost data, run `catena replicate promote` here instead. Otherwise pass --take-over")
	}
	always := func(period) bool { return true }
	return true, s.changeReleases(ctx, always, func(all []period) []period { return beginPeriod(all, lastRelease(&all).Released) })
}

func beginPeriod(all []period, released time.Time) []period {
	next := period{From: now(), Arrived: now(), Released: released}
	n := len(all)
	if n > 0 && (all[n-1].Until.IsZero() || n >= maxReleases) { // extending the last period only keeps more
		next.From = all[n-1].From
		all = all[:n-1]
	}
	return append(all, next)
}

// endRelease ends the last period once the copy is complete beyond its release. All that the source has lost is hidden by then.
func (s *Service) endRelease(ctx context.Context, copiedUpTo time.Time) error {
	isDue := func(last period) bool {
		return !last.From.IsZero() && last.Until.IsZero() && copiedUpTo.After(last.Released)
	}
	return s.changeReleases(ctx, isDue, func(all []period) []period {
		all[len(all)-1].Until = now()
		s.isTallyStale.Store(true)
		return all
	})
}

// changeReleases writes releasesRecord only if isDue accepts its last period.
func (s *Service) changeReleases(ctx context.Context, isDue func(last period) bool, change func([]period) []period) error {
	stored, err := releasesRecord.read(ctx, s.own)
	if err != nil || !isDue(lastRelease(stored)) {
		return err
	}
	_, err = releasesRecord.update(ctx, s.received, func(all *[]period) (*[]period, error) {
		if !isDue(lastRelease(all)) {
			return all, nil
		}
		if all == nil {
			return new(change(nil)), nil
		}
		return new(change(*all)), nil
	})
	return err
}
