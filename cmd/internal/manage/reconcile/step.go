package reconcile

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Op is the type of a step. Its value is its usual wording.
type Op string

// The types of steps.
const (
	Create      Op = "create"
	SetDocument Op = "set the document"
	Attach      Op = "attach the policy"
	Detach      Op = "detach the policy"
	Allow       Op = "allow"
	Join        Op = "join the group"
	Leave       Op = "leave the group"
	Admit       Op = "admit the people of"
	Exclude     Op = "stop admitting the people of"
	Adopt       Op = "follow the source from now on"
	SetClaims   Op = "set the groups and claims"
	UpdateKey   Op = "set its secret, expiry or policy"
	ReplaceKey  Op = "set the secret, status and limits"
	SetStatus   Op = "set the status"
	Enable      Op = "enable"
	Disable     Op = "disable"
	Remove      Op = "remove"
	// silent steps only serve others, and are not reported.
	silent Op = ""
)

// Step describes a write. It has no secret.
type Step struct {
	// Kind is policy, group, user, person or key.
	Kind, Name string
	Op         Op
	// Object is the policy, group or preset that Op refers to.
	Object string
	// Owner is the user that gets a new key, and Keys has those that are removed with a user.
	Owner string
	Keys  []string
	// Revokes is set if the step removes or disables something that existed before.
	Revokes bool

	do write
}

type write func(context.Context) error

// Action returns the usual wording of the step, without its subject.
func (s Step) Action() string { return strings.TrimSpace(string(s.Op) + " " + s.Object) }

func (s Step) String() string { return s.Kind + " " + s.Name + ": " + s.Action() }

// task has the steps for one entry.
type task struct {
	kind, name string
	steps      []Step
	// needs has earlier tasks. If one has a problem, this task is skipped.
	needs []*task
	// problem is why the entry does not arrive.
	problem string
	// undo is optional, and removes the entry if a step is refused.
	undo write
}

// add appends a step, unless the task has a problem.
func (t *task) add(s Step, do write) {
	if t.problem == "" {
		s.Kind, s.Name, s.do = t.kind, t.name, do
		t.steps = append(t.steps, s)
	}
}

func (t *task) revoke(op Op, do write) { t.add(Step{Op: op, Revokes: true}, do) }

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

func (t *task) hasWork() bool {
	return t.problem == "" && (len(t.steps) > 0 || slices.ContainsFunc(t.needs, (*task).hasWork))
}
