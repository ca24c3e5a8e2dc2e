package reconcile

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile/removal"
)

// Follower makes what it owns equal to the state of a source.
type Follower struct {
	// Source is the host and port that mark what it owns.
	Source string
	// InUseUntil ends the time in which the identities arrived that are now in use. Those are only revoked.
	InUseUntil time.Time
	// HasKey reports whether the source still has a key, wanted or not.
	HasKey func(id string) bool
	// CheckRemovals is called before the first write. Its error ends the pass.
	CheckRemovals func(context.Context, *removal.Tally) error
	// Rehearses makes a dry run check its writes against IAM's limits.
	Rehearses bool
	// Refusals is kept between passes. A dry run takes from it the writes that Catena has refused, which it cannot always foresee.
	Refusals map[string]string
	// Skipped is called for each entry that does not arrive.
	Skipped func(kind, name, reason string)
}

// The phases of a pass, in the order in which they run.
const (
	revoking = iota
	writing
	enabling
	cleaning
	phases
)

// follower is one pass of a Follower.
type follower struct {
	Follower
	planner
	tasks  [phases][]*task
	groups map[string]*task
	tally  removal.Tally
	// sourcePolicies has the standing of each policy of the state, by its name.
	sourcePolicies map[string]standing
}

// Follow makes one pass.
func (o Follower) Follow(ctx context.Context, cfg Config, want State) error {
	source := strings.NewReplacer("[", "", "]", "", "%", "").Replace(strings.ToLower(o.Source)) // not valid in a tag
	f := &follower{Follower: o, groups: map[string]*task{}, sourcePolicies: map[string]standing{}}
	f.planner = planner{Config: cfg, source: source, policies: map[string]managedPolicy{}, refusals: o.Refusals}
	if err := f.plan(ctx, want); err != nil {
		return err
	}
	if err := f.CheckRemovals(ctx, &f.tally); err != nil {
		return err
	}
	if f.Rehearses {
		if err := f.rehearse(ctx); err != nil {
			return err
		}
	}
	for phase, tasks := range f.tasks {
		for _, t := range tasks {
			t.checkNeeds()
			if phase == enabling && t.problem != "" { // the user is listed already
				continue
			}
			switch err := f.apply(ctx, t); {
			case err != nil:
				return fmt.Errorf("%s %s: %w", t.kind, t.name, err)
			case t.problem != "" && phase == revoking: // later tasks rely on it
				return fmt.Errorf("%s %s: %s", t.kind, t.name, t.problem)
			case t.problem != "":
				f.Skipped(t.kind, t.name, t.problem)
			}
		}
	}
	return nil
}

// apply turns a refusal into the task's problem.
func (f *follower) apply(ctx context.Context, t *task) error {
	if t.problem != "" {
		return nil
	}
	failed, err := f.run(ctx, t)
	refusal, ok := errors.AsType[*adminapi.Refusal](err)
	isStale := !f.DryRun && iamclient.HasCode(err, "EntityAlreadyExists", "NoSuchEntity", "ConcurrentModification", "Throttling")
	if !ok || isStale {
		return err
	}
	f.refusals[failed.String()] = refusal.Reason
	undo := &task{kind: t.kind, name: t.name}
	if t.undo != nil && !f.DryRun {
		undo.revoke(Remove, t.undo)
	}
	t.refuse("Catena refuses the change: %s", refusal.Reason)
	_, err = f.run(ctx, undo)
	return err
}

func (f *follower) newTask(phase int, kind, name string, needs ...*task) *task {
	t := &task{kind: kind, name: name, needs: needs}
	f.tasks[phase] = append(f.tasks[phase], t)
	return t
}

func (f *follower) standingOf(isMarked bool, created time.Time) standing {
	switch {
	case !isMarked:
		return local
	case created.After(f.InUseUntil):
		return followed
	}
	return inUse
}

// protect refuses to change an entry that the Follower does not own.
func (t *task) protect(s standing) {
	if (s == inUse || s == local) && len(t.steps) > 0 {
		t.refuse("it exists here in another form, and is not changed (the first change would be: %s)", t.steps[0].Action())
	}
}

// lose counts an owned entry that the source no longer has, and returns a task that takes it away.
func (f *follower) lose(phase int, kind string, e iamclient.Entry) *task {
	f.tally.Lose(removal.Loss{Kind: kind, Name: e.Name, Imported: e.Created})
	return f.newTask(phase, kind, e.Name)
}

// keep counts an entry that the source has, if it is owned.
func (f *follower) keep(kind string, s standing) {
	if s == followed || s == inUse {
		f.tally.Keep(kind)
	}
}
