package chaintest

import (
	"fmt"
	"slices"
)

// calmRounds is the number of ticks, each a quarter of a lease, within which a chain must recover
// without further faults. Waits take four ticks, and lost messages are resent on every tick.
const calmRounds = 12

// checkRecovery checks that the chain recovers from w. There are no further faults and no changes
// by the master. All replicas learn the newest configuration, messages arrive, disks finish and
// time passes. It returns the actions that it executed.
func (x *explorer) checkRecovery(w world) ([]action, error) {
	var done []action
	do := func(a action) error {
		done = append(done, a)
		return x.doAll(&w, a)
	}
	for range calmRounds {
		for n := 0; ; n++ {
			acts := slices.DeleteFunc(x.choices(&w, nil), func(a action) bool { return !x.isFaultFree(&w, a) })
			if len(acts) == 0 {
				break
			}
			if n > 1000 {
				return done, fmt.Errorf("the replicas never stop sending")
			}
			if err := do(acts[0]); err != nil {
				return done, err
			}
		}
		if err := do(action{actPass, 0, 5}); err != nil {
			return done, err
		}
	}
	return done, x.checkRecovered(&w)
}

// isFaultFree reports whether the action is fault-free.
func (x *explorer) isFaultFree(w *world, a action) bool {
	switch a.kind {
	case actDeliver:
		return a.a != astray
	case actLearn:
		return int(a.b) == len(x.masters[w.master].History)-1
	case actSetRange:
		return splitPhase(a.b) == w.split.phase
	case actChild, actTrim, actPublish, actStarted:
		return true
	}
	return a.kind == actSync || a.kind == actPage
}

// checkRecovered returns what is wrong with a chain that had time to recover.
func (x *explorer) checkRecovered(w *world) error {
	cfg := &x.masters[w.master].Config
	head := x.nodes[w.nodes[letterOf(cfg.Head())]].r.Status()
	for _, r := range cfg.Serving {
		n := x.nodes[w.nodes[letterOf(r)]]
		st := n.r.Status()
		if !st.Active || !st.Agreed || st.Config.Epoch != cfg.Epoch {
			return fmt.Errorf("without faults, %s stays in epoch %s, active %v, agreed %v; the newest is %s", letter(n.at), st.Config.Epoch, st.Active, st.Agreed, cfg.Epoch)
		}
		if cfg.Writable() && (st.Applied.Seq != st.Last.Seq || st.Last != head.Last) {
			return fmt.Errorf("without faults, %s has applied only %d of %d, and the head's log ends at %d", letter(n.at), st.Applied.Seq, st.Last.Seq, head.Last.Seq)
		}
		if cfg.Writable() && x.scope.Split && n.split.end == nil {
			return fmt.Errorf("without faults, the split does not end at %s", letter(n.at))
		}
		if cfg.Writable() && r == cfg.Tail() && w.drains == 0 && n.serve.Until <= clockAt(w.now).Mono {
			return fmt.Errorf("without faults, the tail %s serves no reads", letter(n.at))
		}
	}
	for _, r := range cfg.Syncing {
		if w.reports&(1<<letterOf(r)) == 0 {
			return fmt.Errorf("without faults, the joiner %s is not reported in sync", letter(letterOf(r)))
		}
	}
	return nil
}
