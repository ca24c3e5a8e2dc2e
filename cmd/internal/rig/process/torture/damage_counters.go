package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// damageCounters has the metrics of a store. A restart resets only repairs.
type damageCounters struct{ found, repairs float64 }

var storeInIdentity = regexp.MustCompile(`"store": ?"([0-9a-f]{8})`)

// readCounters returns the counters of each directory. The identity files must be intact.
func (r *damageRun) readCounters(ctx context.Context) (all []damageCounters, err error) {
	for _, dir := range r.dirs {
		identity, err := os.ReadFile(filepath.Join(dir, wholeFiles[regionIdentity]))
		id := storeInIdentity.FindSubmatch(identity)
		if id == nil {
			return nil, errors.Join(fmt.Errorf("torture: the identity in %s names no store", dir), err)
		}
		found, foundErr := r.srv.Metric(ctx, fmt.Sprintf("catena_store_damaged_reads_total{store=%q}", id[1]))
		repairs, err := r.srv.Metric(ctx, fmt.Sprintf("catena_store_repairs_total{store=%q}", id[1]))
		if err := errors.Join(foundErr, err); err != nil {
			return nil, err
		}
		all = append(all, damageCounters{found, repairs})
	}
	return all, nil
}

// checkCounters requires that the damaged store has reported damage, and that no other one has reported or repaired any.
func (r *damageRun) checkCounters(ctx context.Context, before []damageCounters, damaged int) error {
	after, err := r.readCounters(ctx)
	for i, now := range after {
		was := before[i]
		if r.isDown {
			was.repairs = 0
		}
		switch {
		case i == damaged && now.found <= was.found:
			err = errors.Join(err, fmt.Errorf("torture: %s has not reported its damage", r.dirs[i]))
		case i != damaged && now != was:
			err = errors.Join(err, fmt.Errorf("torture: the counters of the healthy %s went from %+v to %+v", r.dirs[i], was, now))
		}
	}
	return err
}
