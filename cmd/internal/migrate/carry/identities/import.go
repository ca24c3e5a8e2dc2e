package identities

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/migrate/carry/removal"
	"catena/cmd/internal/migrate/progress"
)

// Config describes an import.
type Config struct {
	Admin func(context.Context, func(context.Context, adminapi.Client) error) error
	// Source is the host and port of the server.
	Source string
	// Roots has the access keys that may be the name of its root. The export does not tell that from a deleted user.
	// It is nil if the root has no access.
	Roots []string
	// HasPlugin is set if the server asks another service instead of its policies.
	HasPlugin bool
	// Finished is when the last finished bucket of the source was opened, or zero.
	Finished time.Time
	Now      time.Time
	DryRun   bool
	// Rehearses makes a dry run check its writes against IAM's limits. Note receives a remark if that is incomplete.
	Rehearses bool
	Note      func(string)
	// Refusals is kept between imports. A dry run takes from it the writes that Catena has refused, which it cannot always foresee.
	Refusals map[string]string
	// CheckRemovals is called before the first write. Its error ends the import.
	CheckRemovals func(context.Context, *removal.Tally) error
	// Announce receives a phrase for each identity that is removed or disabled.
	Announce func(string)
}

// standing is the relation of an identity here to the source.
type standing int

const (
	absent   standing = iota
	followed          // imported, and not yet in use
	inUse             // imported before a bucket was finished
	local             // not from this source
)

// task has the writes for one identity.
type task struct {
	kind, name string
	steps      []step
	// needs has earlier tasks. If one has a problem, this task is skipped.
	needs []*task
	// problem is why the identity does not arrive.
	problem string
	// undo is optional, and removes the identity if a step is refused.
	undo write
}

// step has no text if it only guards other steps.
type step struct {
	text string
	do   write
	// revocation is set if the step removes or disables the identity, and says so.
	revocation string
}

type write func(context.Context) error

func (t *task) add(text string, do write) *task {
	t.steps = append(t.steps, step{text: text, do: do})
	return t
}

// describe returns the phrase for a step, under which its refusal is kept.
func (t *task) describe(s step) string { return fmt.Sprintf("%s %s: %s", t.kind, t.name, s.text) }

// remove adds the step that removes the identity.
func (t *task) remove(do write) {
	t.steps = append(t.steps, step{text: "remove", do: do, revocation: "removed " + t.kind + " " + t.name})
}

// disable adds the step that disables the identity.
func (t *task) disable(do write) {
	t.steps = append(t.steps, step{text: "disable", do: do, revocation: "disabled " + t.kind + " " + t.name})
}

// refuse keeps the first problem.
func (t *task) refuse(format string, args ...any) {
	if t.problem == "" {
		t.problem = fmt.Sprintf(format, args...)
	}
}

// checkNeeds passes on the problem of an earlier task.
func (t *task) checkNeeds() {
	for _, n := range t.needs {
		if n.problem != "" {
			t.refuse("its %s %q cannot move", n.kind, n.name)
		}
	}
}

// protect refuses to change an identity that the import does not own.
func (t *task) protect(s standing) {
	if (s == inUse || s == local) && len(t.steps) > 0 {
		t.refuse("it exists here in another form, and is not changed (the first change would be: %s)", t.steps[0].text)
	}
}

func (t *task) hasWork() bool {
	return t.problem == "" && (len(t.steps) > 0 || slices.ContainsFunc(t.needs, (*task).hasWork))
}

// The phases of an import, in the order in which they run.
const (
	revoking = iota
	writing
	enabling
	cleaning
	phases
)

// planner reads the account, and collects the tasks.
type planner struct {
	Config
	export   *Export
	iam      iamclient.Remote
	tasks    [phases][]*task
	policies map[string]managedPolicy
	groups   map[string]*task
	// obsolete has the imported policies that the source has removed.
	obsolete []iamclient.Entry
	tally    removal.Tally
}

func newPlanner(cfg Config, e *Export) *planner {
	cfg.Source = strings.NewReplacer("[", "", "]", "", "%", "").Replace(strings.ToLower(cfg.Source)) // not valid in a tag
	return &planner{Config: cfg, export: e, iam: iamclient.Connect(cfg.Admin, ""), policies: map[string]managedPolicy{}, groups: map[string]*task{}}
}

// Import returns a phrase for each write, and what cannot move.
func Import(ctx context.Context, cfg Config, e *Export) (changes []string, leftovers []progress.Leftover, err error) {
	p := newPlanner(cfg, e)
	for _, plan := range []func(context.Context) error{p.planPolicies, p.planGroups, p.planUsers, p.planRoot} {
		if err := plan(ctx); err != nil {
			return nil, nil, err
		}
	}
	p.listExternal()
	if err := p.CheckRemovals(ctx, &p.tally); err != nil {
		return nil, nil, err
	}
	if p.Rehearses {
		if err := p.rehearse(ctx); err != nil {
			return nil, nil, err
		}
	}
	for phase, tasks := range p.tasks {
		for _, t := range tasks {
			if t.checkNeeds(); phase == enabling && t.problem != "" { // the user is listed already
				continue
			}
			done, err := p.run(ctx, t)
			if changes = append(changes, done...); err != nil {
				return changes, leftovers, fmt.Errorf("%s %s: %w", t.kind, t.name, err)
			}
			if t.problem != "" && phase == revoking { // later tasks rely on it
				return changes, leftovers, fmt.Errorf("%s %s: %s", t.kind, t.name, t.problem)
			}
			if t.problem != "" {
				leftovers = append(leftovers, progress.Leftover{Kind: t.kind, Name: t.name, Reason: t.problem})
			}
		}
	}
	return changes, leftovers, nil
}

const refusalPrefix = "Catena refuses the change: "

// run turns a refusal into the task's problem.
func (p *planner) run(ctx context.Context, t *task) (changes []string, err error) {
	if t.problem != "" {
		return nil, nil
	}
	var change string
	for _, s := range t.steps {
		change = t.describe(s)
		if p.DryRun {
			t.problem = p.Refusals[change]
		} else {
			delete(p.Refusals, change)
			err = s.do(ctx)
		}
		if err != nil || t.problem != "" {
			break
		}
		if s.text != "" {
			changes = append(changes, change)
		}
		if s.revocation != "" {
			p.Announce(s.revocation)
		}
		if s.text == "create" && !p.Finished.IsZero() { // the operator may have removed it here, which the export cannot tell
			p.Announce("created " + t.kind + " " + t.name)
		}
	}
	refusal, ok := errors.AsType[*adminapi.Refusal](err)
	if !ok || iamclient.HasCode(err, "EntityAlreadyExists", "NoSuchEntity", "ConcurrentModification", "Throttling") { // the plan is stale
		return changes, err
	}
	t.refuse("%s%s", refusalPrefix, refusal.Reason)
	p.Refusals[change] = t.problem
	if t.undo == nil {
		return changes, nil
	}
	if err := t.undo(ctx); err != nil {
		return changes, err
	}
	p.Announce("removed " + t.kind + " " + t.name)
	return append(changes, t.kind+" "+t.name+": remove"), nil
}

func (p *planner) newTask(phase int, kind, name string, needs ...*task) *task {
	t := &task{kind: kind, name: name, needs: needs}
	p.tasks[phase] = append(p.tasks[phase], t)
	return t
}

// call returns a write that executes an action of IAM. The parameters are pairs of name and value.
func (p *planner) call(action string, pairs ...string) write {
	params := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		params[pair[0]] = pair[1]
	}
	return func(ctx context.Context) error {
		_, err := p.iam.Send(ctx, action, params)
		return err
	}
}

func (p *planner) standingOf(isMarked bool, created time.Time) standing {
	switch {
	case !isMarked:
		return local
	case created.After(p.Finished):
		return followed
	}
	return inUse
}

// lose counts an imported identity that the source no longer has, and returns a task that takes it away.
func (p *planner) lose(phase int, kind, name string, imported time.Time) *task {
	p.tally.Lose(removal.Loss{Kind: kind, Name: name, Imported: imported})
	return p.newTask(phase, kind, name)
}

// keep counts an identity that the source has, if it has been imported.
func (p *planner) keep(kind string, s standing) {
	if s == followed || s == inUse {
		p.tally.Keep(kind)
	}
}

// listExternal lists what belongs to an identity provider.
func (p *planner) listExternal() {
	e := p.export
	list := func(all map[string]mapping, isBuiltIn func(string) bool) {
		for _, name := range sortedKeys(all) {
			if !isBuiltIn(name) && all[name].Policy != "" {
				p.newTask(cleaning, "policy mapping", name).refuse("it gives %.200q to an identity of LDAP or OpenID", all[name].Policy)
			}
		}
	}
	isUser := func(name string) bool { return has(e.users, name) || slices.Contains(p.Roots, name) }
	list(e.userPolicies, isUser)
	list(e.stsPolicies, isUser)
	list(e.groupPolicies, func(name string) bool { return has(e.groups, name) })
	for _, name := range e.unknownFiles {
		p.newTask(cleaning, "part of the IAM export", name).refuse("Catena does not know it")
	}
}

// MissingUsers returns those of the names that no user has.
func MissingUsers(ctx context.Context, iam iamclient.Remote, names []string) ([]string, error) {
	all, err := iam.List(ctx, iamclient.User)
	here := index(all)
	return slices.DeleteFunc(names, func(name string) bool { return has(here, name) }), err
}

func has[V any](m map[string]V, key string) bool {
	_, ok := m[key]
	return ok
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
