package deliveries

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/events/message"
	"catena/s3api/objects"
)

// patience is how long a healthy cluster may take to deliver its backlog. A key that has failed waits for up to 30 s.
const patience = 3 * time.Minute

// Check repairs the receiver, waits until no event is left, and compares the arrivals with the ledger. The cluster must be healthy,
// and Run must have returned.
func (l *Load) Check(ctx context.Context, s Store) (Counts, error) {
	l.Repair()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	run, err := l.observe(ctx, s)
	for err != nil {
		select {
		case <-ctx.Done():
			return Counts{}, errors.Join(l.finding, fmt.Errorf("deliveries: the backlog is not delivered within %s: %w", patience, err))
		case <-time.After(250 * time.Millisecond):
		}
		run, err = l.observe(ctx, s)
	}
	counts, err := Check(run)
	if err == nil && counts.Total() == 0 {
		err = errors.New("deliveries: no write has happened: nothing was tested")
	}
	return counts, errors.Join(l.finding, err)
}

// observe returns the run at a moment without a backlog. Expiry and late writes may still change keys. So it reads their state
// before it asks for the backlog, and again after it has taken the arrivals.
func (l *Load) observe(ctx context.Context, s Store) (Run, error) {
	if _, err := emptyBacklog(ctx, s); err != nil {
		return Run{}, err
	}
	before, err := l.readBack(ctx, s)
	if err != nil {
		return Run{}, err
	}
	backlog, err := emptyBacklog(ctx, s)
	if err != nil {
		return Run{}, err
	}
	arrivals := l.Arrivals()
	after, err := l.readBack(ctx, s)
	if err != nil {
		return Run{}, err
	}
	if !maps.EqualFunc(before, after, slices.Equal) {
		return Run{}, errors.New("keys are still changing")
	}
	for p, h := range l.ledger {
		h.Final = after[p]
	}
	return Run{Ledger: l.ledger, Arrivals: arrivals, Dropped: backlog.Dropped}, nil
}

func emptyBacklog(ctx context.Context, s Store) (Backlog, error) {
	b, err := s.Backlog(ctx)
	if err == nil && b.Waiting > 0 {
		err = fmt.Errorf("%d events wait", b.Waiting)
	}
	return b, err
}

// readBack returns History.Final for each key.
func (l *Load) readBack(ctx context.Context, s Store) (map[Path][]Version, error) {
	all := map[Path][]Version{}
	for _, bucket := range Buckets() {
		if err := listInto(ctx, s, bucket, all); err != nil {
			return nil, err
		}
	}
	for p, h := range l.ledger {
		if len(h.Writes) == 0 {
			continue
		}
		w := h.Writes[len(h.Writes)-1]
		i := slices.IndexFunc(all[p], func(v Version) bool { return v.ID == w.ID })
		if !w.IsUnknown || w.AddsVersion() || w.Name == message.Delete || i < 0 {
			continue
		}
		var err error
		if all[p][i].Attributes, err = s.Attributes(ctx, p, w.ID); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func listInto(ctx context.Context, s Store, bucket string, all map[Path][]Version) error {
	for ask := (objects.ListVersions{Bucket: bucket, Max: 1000}); ; {
		page, err := s.ListVersions(ctx, ask)
		if err != nil {
			return err
		}
		for _, listed := range page.Versions {
			v := Version{ETag: listed.ETag, IsMarker: listed.IsMarker}
			if bucket == LockedBucket {
				v.ID = listed.VersionID
			}
			p := Path{Bucket: bucket, Key: listed.Key}
			all[p] = append(all[p], v)
		}
		if page.NextKey == "" {
			return nil
		}
		ask.AfterKey, ask.AfterVersion = page.NextKey, page.NextVersion
	}
}
