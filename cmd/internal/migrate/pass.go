package migrate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/migrate/carry"
	"catena/cmd/internal/migrate/plan"
	"catena/cmd/internal/migrate/progress"
	"catena/cmd/internal/migrate/source"
	"catena/cmd/internal/migrate/target"
)

const (
	// readAhead is the number of versions by which a listing may be ahead, so that the workers do not wait for a page.
	readAhead = 1000
	// A pass remembers up to maxWindows stretches of windowKeys keys in which it has changed something.
	windowKeys = 500
	maxWindows = 4
)

// passOptions selects what a pass does.
type passOptions struct {
	// mode is Apply to remove differences, Compare to report them as leftovers, and Plan to report only what could not move.
	mode carry.Mode
	// thorough compares the attributes of every version, and confirms the listing.
	thorough bool
	// data also compares the bytes.
	data bool
	// since limits Compare to the versions that the source has received later.
	since time.Time
}

// pass goes through one bucket once.
type pass struct {
	*bucket
	passOptions
	// outcome is guarded by the bucket's mutex while workers run.
	outcome
	src    *source.Bucket
	census source.Census
	// sample is the first version that is no delete marker.
	sample plan.Version
	// dropsACLs is set if a setting that may restrict public objects has not arrived.
	dropsACLs bool
}

// runPass makes a whole pass. The caller passes it to record.
func (b *bucket) runPass(ctx context.Context, options passOptions) (*pass, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.owned, cancel)()
	p := &pass{bucket: b, passOptions: options}
	b.update(func() { b.current = p })
	err := p.execute(ctx)
	doc := b.document()
	b.update(func() { b.current, b.doc.Total, b.doc.Arrived = nil, doc.Total, doc.Arrived })
	return p, cmp.Or(context.Cause(b.owned), err)
}

// record makes a complete pass the bucket's last one.
func (p *pass) record() {
	slices.SortStableFunc(p.leftovers, func(a, b progress.Leftover) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	p.update(func() {
		d := &p.doc
		p.last, d.Total, d.Arrived, d.LastWrite = p.outcome, p.listed, p.arrived, p.lastWrite
		d.Leftovers, d.LeftoverCount, d.Error = p.leftovers, p.leftoverCount, ""
	})
}

func (p *pass) execute(ctx context.Context) (err error) {
	p.src, err = p.e.Source.OpenBucket(ctx, p.name)
	if source.AsError(err).Code == "NoSuchBucket" { // a source without its disks says the same, so the copy stays
		if p.since.IsZero() {
			p.doubt(p.item("bucket", p.name, "the source no longer has it; `catena migrate abandon` deletes an unfinished copy"))
		}
		return nil
	}
	if err != nil {
		return err
	}
	if p.since.IsZero() {
		if err := p.carrySettings(ctx); err != nil {
			return err
		}
	}
	if err := p.merge(ctx, "", -1); err != nil || !p.thorough {
		return err
	}
	return p.checkCompleteness(ctx)
}

func (p *pass) carrySettings(ctx context.Context) error {
	result, err := p.e.Carrier.Bucket(ctx, p.mode, p.name)
	p.e.note(result.Notes...)
	p.leave(result.Leftovers...)
	p.dropsACLs = slices.ContainsFunc(result.Leftovers, func(l progress.Leftover) bool { return l.Name == "policy" || l.Name == "public access block" })
	if p.mode == carry.Compare {
		p.leave(pendingChanges(p.name, result)...)
	}
	return err
}

// pendingChanges returns the changes that a comparison has found necessary.
func pendingChanges(bucket string, result carry.Result) (leftovers []progress.Leftover) {
	for _, change := range result.Changes {
		leftovers = append(leftovers, progress.Leftover{Bucket: bucket, Kind: "change", Name: change, Reason: "it has not been made here"})
	}
	return leftovers
}

// merge hands the keys after the given one to workers. It stops after limit keys, unless that is negative.
func (p *pass) merge(ctx context.Context, after string, limit int) error {
	g, ctx := errgroup.WithContext(ctx)
	there := prefetch(ctx, func(ctx context.Context) plan.Listing { return p.src.List(ctx, after) })
	here := prefetch(ctx, func(ctx context.Context) plan.Listing { return p.listHere(ctx, after) })
	n, windowStart := 0, after
	p.windows = map[int]string{}
	for pair, err := range plan.Merge(there, here) {
		if err = cmp.Or(context.Cause(ctx), err); err != nil || n == limit {
			return cmp.Or(g.Wait(), err) // the copies in flight are still good
		}
		p.countListed(pair.Source)
		k := &keyPass{pass: p, history: plan.NewHistory(pair), window: n / windowKeys, windowStart: windowStart}
		p.e.slots <- struct{}{}
		g.Go(func() error {
			defer func() { <-p.e.slots }()
			return k.sync(ctx, pair.Source)
		})
		if n++; n%windowKeys == 0 {
			windowStart = pair.Key
		}
	}
	return g.Wait()
}

func (p *pass) countListed(versions []plan.Version) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.src.Count(&p.census, versions...)
	for _, v := range versions {
		p.listed.Add(countOf(v))
		if v.Modified.After(p.lastWrite) {
			p.lastWrite = v.Modified
		}
		if p.sample.Key == "" && !v.Marker {
			p.sample = v
		}
	}
}

// checkCompleteness looks for what the listing has not shown.
func (p *pass) checkCompleteness(ctx context.Context) error {
	confirmed, err := p.src.Confirms(ctx, p.census)
	if err != nil {
		return err
	}
	if !confirmed && p.mode == carry.Plan {
		p.e.note("bucket " + p.name + ": two listings have different keys, which is normal only while clients write")
	} else if !confirmed {
		p.doubt(p.item("listing", p.name, "two listings of the source have different keys"), p.census)
	}
	if p.sample.Key != "" {
		hidden, err := p.src.Hidden(ctx, p.sample)
		if err != nil {
			return err
		}
		for _, name := range hidden {
			p.leave(p.item("attribute", name, "the source's keys may not read it"))
		}
	}
	uploads, err := p.src.Uploads(ctx)
	if err != nil && !source.IsTemporary(err) {
		p.leave(p.item("listing", "uploads", err.Error()))
		return nil
	}
	for _, u := range uploads {
		p.leave(p.item("upload", u.Key, "it is unfinished; complete or abort it at the source (upload id "+u.ID+")"))
	}
	return err
}

func (p *pass) listHere(ctx context.Context, after string) plan.Listing {
	return func(yield func(plan.Version, error) bool) {
		if _, exists := p.e.earlier[p.name]; !exists && p.mode == carry.Plan {
			return
		}
		for cursor := (target.Cursor{Key: after}); ; {
			var page []target.Version
			var next target.Cursor
			if err := p.e.call(ctx, func() (err error) {
				page, next, err = p.e.Target.List(ctx, p.name, "", cursor)
				return err
			}); err != nil {
				yield(plan.Version{}, err)
				return
			}
			for _, v := range page {
				if !yield(fromTarget(v), nil) {
					return
				}
			}
			if cursor = next; next == (target.Cursor{}) {
				return
			}
		}
	}
}

// prefetch runs a listing ahead of its consumer. A cancelled listing ends with an error.
func prefetch(ctx context.Context, list func(context.Context) plan.Listing) plan.Listing {
	return func(yield func(plan.Version, error) bool) {
		versions := make(chan plan.Version, readAhead)
		var failure error
		stop := background(ctx, func(ctx context.Context) {
			defer close(versions)
			for v, err := range list(ctx) {
				if failure = err; err != nil {
					return
				}
				select {
				case versions <- v:
				case <-ctx.Done():
					failure = context.Cause(ctx)
					return
				}
			}
		})
		defer stop()
		for v := range versions {
			if !yield(v, nil) {
				return
			}
		}
		if failure != nil {
			yield(plan.Version{}, failure)
		}
	}
}
