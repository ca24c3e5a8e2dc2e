package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file has the rounds that damage all stores without a scrub in between. Every object keeps an intact copy.

// heavyFaults is the least number of faults in a store that gets heavyPlan.
const heavyFaults = 100

// heavyPlan always makes a store fail: a start notices STORE, and a running server the truncation.
var heavyPlan = damagePlan{
	targets: targets{regionChunk: 45, regionPayload: 50, regionRecord: 20, regionHeader: 3, regionTable: 3, regionManifest: 1, regionStoreID: 1},
	cuts:    [][]faultKind{{oldCopy}, {truncation}},
}

// damageInTurn applies heavyPlan to each store, and reads every object after each. The server must repair each store by itself.
func (r *damageRun) damageInTurn(ctx context.Context) error {
	for _, i := range r.rng.Perm(len(r.dirs)) {
		old, err := r.age(ctx, i)
		if err != nil {
			return err
		}
		r.log.Reset()
		if err := r.damageAndRecover(ctx, func() error { return r.damageHeavily(r.dirs[i], old) }); err != nil {
			return err
		}
	}
	return r.endUnscrubbed(ctx)
}

// damageAtOnce applies heavyPlan to one store, and damages each body on one of the other two. No read comes between.
func (r *damageRun) damageAtOnce(ctx context.Context) error {
	stores, objects := r.rng.Perm(len(r.dirs)), r.rng.Perm(damageObjects)
	old, err := r.age(ctx, stores[0])
	if err != nil {
		return err
	}
	err = r.damageAndRecover(ctx, func() error {
		return errors.Join(
			r.damageBodies(r.dirs[stores[1]], objects[:damageObjects/2]),
			r.damageBodies(r.dirs[stores[2]], objects[damageObjects/2:]),
			r.damageHeavily(r.dirs[stores[0]], old),
			r.countLastCopies(),
		)
	})
	if err != nil {
		return err
	}
	return r.endUnscrubbed(ctx)
}

// damageAndRecover calls damage, reads every object, and waits for the refill.
func (r *damageRun) damageAndRecover(ctx context.Context, damage func() error) error {
	if err := r.withFiles(ctx, damage); err != nil {
		return err
	}
	if err := r.read(ctx, damageObjects); err != nil {
		return err
	}
	return r.awaitRefill(ctx)
}

// damageHeavily injects heavyPlan. If that has too few targets, it flips more bits first.
func (r *damageRun) damageHeavily(dir string, old image) error {
	img, err := readImage(dir)
	if err != nil {
		return err
	}
	live, before := img.live(r.objects), len(r.faults)
	live[regionChunk], live[regionPayload] = nil, nil
	for _, body := range slices.Concat(img.copies(r.objects)...) { // a refill leaves several copies, and any may be the live one
		live[body.kind] = append(live[body.kind], body)
	}
	chosen := r.choose(heavyPlan, live)
	firstCut := len(chosen) - len(heavyPlan.cuts)
	err = r.inject(dir, chosen[:firstCut], old)
	for _, body := range r.pick(live[regionChunk], heavyFaults-(len(r.faults)-before)) {
		err = errors.Join(err, r.inject(dir, []*fault{{region: body, candidates: []faultKind{bitFlip}}}, nil))
	}
	return errors.Join(err, r.inject(dir, chosen[firstCut:], old))
}

// damageBodies damages all copies of some objects in a directory, and nothing else.
func (r *damageRun) damageBodies(dir string, objects []int) error {
	img, err := readImage(dir)
	if err != nil {
		return err
	}
	var chosen []*fault
	for _, body := range slices.Concat(img.copies(r.objects)...) {
		candidates := blockFaults
		if _, n := body.innerBlocks(); n < 2 {
			candidates = []faultKind{bitFlip} // a whole block could hit a spared body
		}
		if slices.Contains(objects, body.object) {
			chosen = append(chosen, &fault{region: body, candidates: candidates})
		}
	}
	return r.inject(dir, chosen, nil)
}

// countLastCopies counts the objects that are intact in exactly one directory. There must be small and large ones.
func (r *damageRun) countLastCopies() error {
	intact := make([][]regionKind, damageObjects)
	for _, dir := range r.dirs {
		img, err := readImage(dir)
		if err != nil {
			return err
		}
		for i, copies := range img.copies(r.objects) {
			if len(copies) > 0 {
				intact[i] = append(intact[i], copies[0].kind)
			}
		}
	}
	last := slices.Concat(slices.DeleteFunc(intact, func(kinds []regionKind) bool { return len(kinds) != 1 })...)
	if !slices.Contains(last, regionChunk) || !slices.Contains(last, regionPayload) {
		return fmt.Errorf("torture: too few objects are down to one intact copy: %v", last)
	}
	r.totals["objects_with_one_copy"] += len(last)
	return nil
}

// awaitRefill waits until the store that got heavyPlan is back in its chains.
func (r *damageRun) awaitRefill(ctx context.Context) error {
	for began := time.Now(); !r.log.Matches(storeRepaired); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute || ctx.Err() != nil {
			return errors.New("torture: the server has not repaired the store")
		}
	}
	return r.waitReplicated(ctx)
}

// endUnscrubbed requires that the refills have lost nothing, and that one scrub repairs the rest.
func (r *damageRun) endUnscrubbed(ctx context.Context) error {
	r.totals["faults_without_scrub"] += len(r.faults)
	if err := r.read(ctx, damageObjects); err != nil {
		return err
	}
	if err := r.scrub(ctx); err != nil {
		return err
	}
	return r.checkFiles(nil)
}
