package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

const (
	damageBucket  = "damage"
	damageObjects = 120
	// damageOverwrites is the number of objects overwritten before each round, so that older copies of the files differ.
	damageOverwrites = 30
	// fullDamage is the number of faults from which a run must have full coverage.
	fullDamage = 1000
)

// bodySizes are all too large to be stored in the rows as well.
var bodySizes = []int64{600, 3000, 20_000, 60_000, 70_000, 200_000, 600_000}

// damageRun is a run of Damage.
type damageRun struct {
	*run
	objects []load.Content
	writer  *lightWriter
	// earlier has the image of each store from its last turn. The masters' log rarely changes within a round.
	earlier map[int]image
	// isDown is set if this round damages the files of a stopped server.
	isDown bool
	// faults lists the faults injected in this round.
	faults []*fault
	// recent lists the objects of the last overwrite.
	recent []int
	// log has the output of the current round.
	log harness.Log
	// found has the faults that the server reported, and superseded those that it discarded unread.
	found              coverage
	superseded, totals map[string]int
}

// Damage damages the stores in turn with a scrub in between, until the server has found and repaired n faults. Four earlier rounds
// damage all stores without a scrub, and require that each object with one intact copy is readable.
func Damage(ctx context.Context, cfg Config, n int) (Result, error) {
	r, err := newDamageRun(cfg)
	if err != nil {
		return Result{}, err
	}
	if err := r.start(ctx); err != nil {
		return r.res, err
	}
	defer func() { r.srv.Kill() }()
	if err := r.gateway().MakeBucket(ctx, damageBucket); err != nil {
		return r.res, err
	}
	if err := r.overwrite(ctx, damageObjects); err != nil {
		return r.res, err
	}
	r.writer = startLightWriter(ctx, r.gateway())
	defer r.writer.stop()
	if err := r.unscrubbedRounds(ctx); err != nil {
		return r.res, err
	}
	err = r.scrubbedRounds(ctx, n)
	r.res.Summary = fmt.Sprintf("found and repaired: %v; discarded unread: %v; %v", r.found, r.superseded, r.totals)
	return r.res, err
}

func newDamageRun(cfg Config) (r *damageRun, err error) {
	r = &damageRun{
		objects: make([]load.Content, damageObjects), earlier: map[int]image{},
		found: coverage{}, superseded: map[string]int{}, totals: map[string]int{},
	}
	r.log.Limit = math.MaxInt
	cfg.ServerLog = io.MultiWriter(&r.log, cfg.ServerLog)
	if r.run, err = newRunWithoutLoad(cfg, cfg.subdirs()); err != nil {
		return nil, err
	}
	r.options.Args, r.transport = []string{"--release-grace", "2s", "--scrub-interval", "0"}, newTransport()
	r.res.Keys = damageObjects
	r.res.Figures = map[string]any{"found": r.found, "superseded": r.superseded, "totals": r.totals, "segment_bytes": minSegmentSize}
	return r, r.createCluster(minSegmentSize) // each round reads all files several times
}

func (r *damageRun) scrubbedRounds(ctx context.Context, n int) error {
	lacksCoverage := func() bool { return n >= fullDamage && len(r.found.missing()) > 0 }
	for i := 0; r.hasTime(ctx) && (r.res.Rounds < n || lacksCoverage() && r.res.Rounds < 2*n); i++ {
		r.isDown = i%2 == 1
		err := r.round(ctx, fmt.Sprint("round ", i+1), func(ctx context.Context) error {
			return r.damageOne(ctx, i%len(r.dirs), scrubbedPlans[i%len(scrubbedPlans)])
		})
		if err != nil {
			return err
		}
	}
	if r.res.Rounds >= n && lacksCoverage() {
		return fmt.Errorf("torture: no fault was found for %v", r.found.missing())
	}
	return ctx.Err()
}

func (r *damageRun) unscrubbedRounds(ctx context.Context) error {
	for _, isDown := range []bool{true, false} { // a new store has no tables until it stops
		r.isDown = isDown
		if err := r.round(ctx, "all stores at once", r.damageAtOnce); err != nil {
			return err
		}
		if err := r.round(ctx, "all stores in turn", r.damageInTurn); err != nil {
			return err
		}
	}
	return nil
}

func (r *damageRun) round(ctx context.Context, name string, damage func(context.Context) error) error {
	began := time.Now()
	r.faults = nil
	r.log.Reset()
	err := damage(ctx)
	if err == nil {
		err = errors.Join(r.writer.check(ctx), r.command(ctx, "fsck", "--full-speed"))
	}
	if err != nil {
		return fmt.Errorf("%s (%s): %w\nfaults: %v", name, stateNames[r.isDown], err, r.faults)
	}
	r.totals["concurrent_writes"] = r.writer.checked
	r.logf("%s (%s): %d faults repaired in %s; %d count so far",
		name, stateNames[r.isDown], len(r.faults), time.Since(began).Round(time.Millisecond), r.res.Rounds)
	return nil
}

// age overwrites some objects, and returns an image of the i-th store from before that.
func (r *damageRun) age(ctx context.Context, i int) (image, error) {
	old, err := readImage(r.dirs[i])
	if err != nil {
		return nil, err
	}
	earlier := r.earlier[i]
	r.earlier[i] = old
	if earlier != nil && r.rng.IntN(3) > 0 {
		old = earlier
	}
	return old, r.overwrite(ctx, damageOverwrites)
}

// damageOne damages the i-th store. Only a few objects are read before the scrub, so that the scrub has to find most damage.
func (r *damageRun) damageOne(ctx context.Context, i int, plan damagePlan) error {
	old, err := r.age(ctx, i)
	if err != nil {
		return err
	}
	before, err := r.readCounters(ctx)
	if err != nil {
		return err
	}
	healthy := map[string][]region{}
	if err := r.withFiles(ctx, func() error { return r.injectPlan(r.dirs[i], plan, old, healthy) }); err != nil {
		return err
	}
	if !plan.skipsReads {
		if err := r.read(ctx, damageObjects/6); err != nil {
			return err
		}
	}
	if err := r.scrub(ctx); err != nil {
		return err
	}
	if r.log.Matches(storeRepaired) {
		lostLogEnd := r.isDown && r.log.Matches(logEndsEarly) // a start cannot tell damage in the last write from a truncation
		if !plan.mayRefill && !lostLogEnd {
			return errors.New("torture: the store was refilled for damage that it can repair in place")
		}
		r.totals["refills"]++
		delete(healthy, r.dirs[i])
	}
	return errors.Join(r.checkFiles(healthy), r.checkCounters(ctx, before, i), r.read(ctx, damageObjects), r.checkReports())
}

// injectPlan damages one directory. It adds the chunks that are still intact to healthy, for all directories.
func (r *damageRun) injectPlan(damaged string, plan damagePlan, old image, healthy map[string][]region) error {
	for _, dir := range r.dirs {
		img, err := readImage(dir)
		if err != nil {
			return err
		}
		live := img.live(r.objects)
		healthy[dir] = live[regionChunk]
		if dir != damaged {
			continue
		}
		if err := r.inject(dir, r.choose(plan, live), old); err != nil {
			return err
		}
		if img, err = readImage(dir); err != nil {
			return err
		}
		copies := img.copies(r.objects)
		healthy[dir] = slices.DeleteFunc(healthy[dir], func(c region) bool { return !slices.Contains(copies[c.object], c) })
	}
	return nil
}

// withFiles calls f. If r.isDown, it stops the server first and restarts it afterwards.
func (r *damageRun) withFiles(ctx context.Context, f func() error) error {
	if !r.isDown {
		return f()
	}
	if err := r.srv.Stop(40 * time.Second); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	return r.start(ctx)
}

// scrub runs one pass, which must leave no damage, and waits until all replicas and voters are back.
func (r *damageRun) scrub(ctx context.Context) error {
	if err := r.command(ctx, "scrub", "--wait"); err != nil {
		return err
	}
	return r.waitReplicated(ctx)
}

// checkFiles requires that each directory has every body intact, and none of the damage. healthy has the undamaged chunks
// of each directory, which must not have been written again.
func (r *damageRun) checkFiles(healthy map[string][]region) error {
	var errs []error
	for _, dir := range r.dirs {
		img, err := readImage(dir)
		if err != nil {
			return err
		}
		copies := img.copies(r.objects)
		if i := slices.IndexFunc(copies, func(c []region) bool { return len(c) == 0 }); i >= 0 {
			errs = append(errs, fmt.Errorf("torture: %s has no intact copy of %s (%s)", dir, damagePath(i), r.objects[i]))
		}
		chunks := healthy[dir]
		r.totals["healthy_chunks_checked"] += len(chunks)
		if i := slices.IndexFunc(chunks, func(c region) bool { return !slices.Equal(copies[c.object], []region{c}) }); i >= 0 {
			errs = append(errs, fmt.Errorf("torture: the healthy copy of %s in %s was replaced", damagePath(chunks[i].object), dir))
		}
		if i := slices.IndexFunc(r.faults, func(d *fault) bool { return d.dir == dir && d.remainsIn(img) }); i >= 0 {
			errs = append(errs, fmt.Errorf("torture: %s: fault not repaired: %s", dir, r.faults[i]))
		}
	}
	return errors.Join(errs...)
}

func damagePath(object int) string { return fmt.Sprintf("%s/%03d", damageBucket, object) }

// overwrite writes n random objects.
func (r *damageRun) overwrite(ctx context.Context, n int) error {
	r.recent = r.rng.Perm(damageObjects)[:n]
	for _, i := range r.recent {
		r.objects[i] = load.Content{Seed: uint64(r.res.Acked)<<32 | bodyMark, Size: bodySizes[r.rng.IntN(len(bodySizes))]}
		if err := r.gateway().Put(ctx, damagePath(i), r.objects[i].Bytes()); err != nil {
			return fmt.Errorf("torture: put %s: %w", damagePath(i), err)
		}
		r.res.Acked++
	}
	return nil
}

// read reads n random objects, each with up to three attempts as an SDK would. Even a response that ends early must not have
// a wrong byte.
func (r *damageRun) read(ctx context.Context, n int) error {
	for _, i := range r.rng.Perm(damageObjects)[:n] {
		want := r.objects[i].Bytes()
		for attempt := 1; ; attempt++ {
			got, err := r.gateway().Get(ctx, damagePath(i))
			if !bytes.HasPrefix(want, got) || err == nil && len(got) != len(want) {
				return fmt.Errorf("%w: %s is missing or has wrong bytes", load.ErrContradiction, damagePath(i))
			}
			if err == nil {
				break
			}
			r.res.Unacked++
			if attempt == 3 {
				return fmt.Errorf("torture: get %s: %w", damagePath(i), err)
			}
			time.Sleep(time.Second)
		}
	}
	return nil
}
