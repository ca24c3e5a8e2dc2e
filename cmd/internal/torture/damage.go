package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"catena/cmd/internal/workload"
)

const (
	damageBucket  = "damage"
	damageObjects = 120
	// damageOverwrites is the number of objects overwritten before each round, so that older copies of the files differ.
	damageOverwrites = 30
	// Every damageCycle-th round damages all stores without a scrub in between.
	damageCycle = 7
)

// bodySizes are all too large to be stored in the rows as well.
var bodySizes = []int64{600, 3000, 20_000, 60_000, 70_000, 200_000, 600_000}

// damageRun is a run of Damage.
type damageRun struct {
	*run
	objects []workload.Version
	// earlier has the image of each store from its last turn. The masters' log rarely changes within a round.
	earlier map[int]image
	// isDown is set if this round damages the files of a stopped server.
	isDown bool
	// faults lists the faults injected in this round.
	faults []*fault
	// counts tallies faults by target, fault kind and round type. injected is their total.
	counts   map[string]int
	injected int
}

// Damage injects at least n faults into live data. Most rounds damage one store, and then require that a
// scrub repairs everything. The others damage all stores, and require that each object with one intact copy is readable.
func Damage(ctx context.Context, cfg Config, n int) (Result, error) {
	cfg.RestartWithin = 0 // a start may rebuild rows
	base, err := newRunWithoutLoad(cfg, cfg.subdirs())
	if err != nil {
		return Result{}, err
	}
	r := &damageRun{run: base, objects: make([]workload.Version, damageObjects), earlier: map[int]image{}, counts: map[string]int{}}
	r.options.Args, r.transport = []string{"--release-grace", "2s", "--scrub-interval", "0"}, newTransport()
	r.res.Keys, r.res.Figures = damageObjects, map[string]any{"faults": r.counts}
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
	for round := 1; r.injected < n && r.hasTime(ctx); round++ {
		if err := r.round(ctx, round); err != nil {
			return r.res, fmt.Errorf("round %d (stopped: %t): %w\nfaults: %v", round, r.isDown, err, r.faults)
		}
	}
	r.res.Summary = fmt.Sprint("faults injected: ", r.counts)
	return r.res, ctx.Err()
}

func (r *damageRun) round(ctx context.Context, n int) (err error) {
	began := time.Now()
	r.isDown, r.faults = n%2 == 0, nil
	name := map[bool]string{false: "running", true: "stopped"}[r.isDown]
	if n%damageCycle == 0 {
		name, err = name+", all stores", r.damageAll(ctx)
	} else {
		name, err = name+", one store", r.damageOne(ctx, n%len(r.dirs))
	}
	if err != nil {
		return err
	}
	for _, d := range r.faults {
		r.counts[fmt.Sprintf("%s/%s", d.kind, d.faultKind)]++
	}
	r.counts[name] += len(r.faults)
	r.injected += len(r.faults)
	r.res.Rounds = r.injected // the campaign's unit is a fault
	r.logf("round %d (%s): %d faults repaired in %s", n, name, len(r.faults), time.Since(began).Round(time.Millisecond))
	return nil
}

// damageOne damages the i-th store. Only a few objects are read before the scrub, so that the scrub has to find most damage.
func (r *damageRun) damageOne(ctx context.Context, i int) error {
	old, err := readImage(r.dirs[i])
	if err != nil {
		return err
	}
	if err := r.overwrite(ctx, damageOverwrites); err != nil {
		return err
	}
	earlier := r.earlier[i]
	r.earlier[i] = old
	if earlier != nil && r.rng.IntN(3) > 0 {
		old = earlier
	}
	healthy := map[string][]region{}
	err = r.withFiles(ctx, r.dirs, func(dir string, live map[regionKind][]region) error {
		if dir == r.dirs[i] {
			return r.inject(dir, r.choose(live), old)
		}
		healthy[dir] = live[regionChunk]
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.read(ctx, damageObjects/6); err != nil {
		return err
	}
	if err := r.scrub(ctx); err != nil {
		return err
	}
	return errors.Join(r.checkFiles(healthy), r.read(ctx, damageObjects))
}

// damageAll damages the stores in turn, and reads every object after each. It spares one copy of each body.
func (r *damageRun) damageAll(ctx context.Context) error {
	for i := range r.dirs {
		err := r.withFiles(ctx, r.dirs[i:i+1], func(dir string, live map[regionKind][]region) error {
			var chosen []*fault
			for _, body := range slices.Concat(live[regionChunk], live[regionPayload]) {
				faultKinds := blockFaults
				if _, n := body.innerBlocks(); n < 2 {
					faultKinds = []faultKind{bitFlip} // a whole block could hit a spared body
				}
				if body.object < damageObjects/4 && body.object%len(r.dirs) != i {
					chosen = append(chosen, &fault{region: body, faultKind: faultKinds[r.rng.IntN(len(faultKinds))]})
				}
			}
			return r.inject(dir, chosen, nil)
		})
		if err != nil {
			return err
		}
		if err := r.read(ctx, damageObjects); err != nil {
			return err
		}
	}
	if err := r.scrub(ctx); err != nil {
		return err
	}
	return r.checkFiles(nil)
}

// choose returns the faults for one store. Those that cause a rebuild or a refill are rare, because a rebuild masks other faults.
func (r *damageRun) choose(live map[regionKind][]region) (chosen []*fault) {
	pick := func(kind regionKind, n int, faultKinds []faultKind) {
		for _, i := range r.rng.Perm(len(live[kind]))[:min(n, len(live[kind]))] {
			chosen = append(chosen, &fault{region: live[kind][i], faultKind: faultKinds[r.rng.IntN(len(faultKinds))]})
		}
	}
	pick(regionChunk, 8, blockFaults)
	pick(regionPayload, 6, []faultKind{bitFlip})
	// A start needs either the identity or STORE to know whose directory this is.
	for _, kind := range []regionKind{regionRaftLog, regionSnapshot, regionKeys, []regionKind{regionIdentity, regionIdentity, regionStoreID}[r.rng.IntN(3)]} {
		pick(kind, 1, allFaults)
	}
	for _, kind := range []regionKind{regionChunk, regionPayload, regionRecord, regionHeader, regionTable, regionManifest} {
		if r.rng.IntN(4) == 0 {
			pick(kind, 1+r.rng.IntN(2), allFaults)
		}
	}
	return chosen
}

func (r *damageRun) inject(dir string, chosen []*fault, old image) error {
	for _, d := range chosen {
		changed, err := d.inject(r.rng, dir, old[d.file])
		if err != nil {
			return err
		}
		if changed {
			r.faults = append(r.faults, d)
		}
	}
	return nil
}

// withFiles calls f with the live bytes of each directory. If r.isDown, it stops the server first and restarts it afterwards.
func (r *damageRun) withFiles(ctx context.Context, dirs []string, f func(dir string, live map[regionKind][]region) error) error {
	if r.isDown {
		if err := r.srv.Stop(40 * time.Second); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		img, err := readImage(dir)
		if err != nil {
			return err
		}
		if err := f(dir, img.live(r.objects)); err != nil {
			return err
		}
	}
	if !r.isDown {
		return nil
	}
	return r.restart(ctx)
}

// restart starts the server. A stale identity file requires --older-state.
func (r *damageRun) restart(ctx context.Context) error {
	if slices.ContainsFunc(r.faults, func(d *fault) bool { return d.kind == regionIdentity && d.faultKind == oldCopy }) {
		args := r.options.Args
		defer func() { r.options.Args = args }()
		r.options.Args = append(slices.Clip(args), "--older-state")
		r.counts["starts with --older-state"]++
	}
	return r.start(ctx)
}

// scrub runs one pass, which must leave no damage, and waits until all replicas and voters are back.
func (r *damageRun) scrub(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.Binary, "scrub", "--wait", "--admin", r.options.Admin)
	cmd.Env = append(os.Environ(), "CATENA_ACCESS_KEY="+r.options.AccessKey, "CATENA_SECRET_KEY="+r.options.SecretKey)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("torture: catena scrub: %w\n%s", err, out)
	}
	return r.waitReplicated(ctx)
}

// checkFiles requires that each directory has every body intact, and none of the damage. healthy has the chunks of the
// directories without damage, which must not have been written again.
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
		chunks, isHealthy := healthy[dir]
		if i := slices.IndexFunc(chunks, func(c region) bool { return !slices.Equal(copies[c.object], []region{c}) }); i >= 0 {
			errs = append(errs, fmt.Errorf("torture: the healthy copy of %s in %s was replaced", damagePath(chunks[i].object), dir))
		}
		if i := slices.IndexFunc(r.faults, func(d *fault) bool { return d.remainsIn(img) }); i >= 0 && !isHealthy {
			errs = append(errs, fmt.Errorf("torture: %s: fault not repaired: %s", dir, r.faults[i]))
		}
	}
	return errors.Join(errs...)
}

func damagePath(object int) string { return fmt.Sprintf("%s/%03d", damageBucket, object) }

// overwrite writes n random objects.
func (r *damageRun) overwrite(ctx context.Context, n int) error {
	for _, i := range r.rng.Perm(damageObjects)[:n] {
		r.objects[i] = workload.Version{Seed: uint64(r.res.Acked)<<32 | bodyMark, Size: bodySizes[r.rng.IntN(len(bodySizes))]}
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
				return fmt.Errorf("%w: %s is missing or has wrong bytes", workload.ErrContradiction, damagePath(i))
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
