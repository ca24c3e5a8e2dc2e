package access

import (
	"context"

	"catena/s3api/policy"
)

// An account can write a policy that takes milliseconds to evaluate, and then send a thousand requests at once. They would
// keep every processor from other clients, and from the leases and the masters. So only cheap evaluations run at once. The
// others wait for a turn of Config.Turns.
const (
	// freeSteps is the work that a request may do before its first turn and after each. It takes about as long as a small request.
	freeSteps = 1 << 13
	// turnSteps is the work after which a turn ends. An evaluation is never interrupted, so a turn can have twice as much.
	turnSteps = 1 << 18
)

// turn is the state of a request's turns. Permit.mu guards it.
type turn struct {
	// end is nil without a turn.
	end func()
	// steps is the work since a turn last began or ended.
	steps int
}

func (p *Permit) beginTurn(ctx context.Context) error {
	end, err := p.a.cfg.Turns.Turn(ctx)
	p.turn = turn{end: end}
	return err
}

// endTurn ends the turn, if any. Each caller of evaluate must call it before it returns.
func (p *Permit) endTurn() {
	if end := p.turn.end; end != nil {
		p.turn = turn{}
		end()
	}
}

// evaluateInTurn is policy.Evaluate. It first waits for a turn unless the evaluation is cheap.
func (e *evaluation) evaluateInTurn() policy.Decision {
	p := e.p
	if p.turn.steps >= turnSteps {
		p.endTurn()
	}
	before := p.steps
	if p.turn.end == nil {
		if d, ok := policy.Try(&e.request, &e.set, freeSteps-p.turn.steps); ok {
			p.turn.steps += p.steps - before
			return d
		}
		p.steps = before // the attempt must not count towards maxSteps
		if err := p.beginTurn(e.ctx); err != nil {
			e.err = err
			return policy.Decision{Effect: policy.ExplicitDeny}
		}
	}
	d := policy.Evaluate(&e.request, &e.set)
	p.turn.steps += p.steps - before
	return d
}

// pauseTurn ends the turn, if any, for a wait in the middle of an evaluation. resume waits for the next one.
func (e *evaluation) pauseTurn() (resume func()) {
	if e.p.turn.end == nil {
		return func() {}
	}
	e.p.endTurn()
	return func() {
		if err := e.p.beginTurn(e.ctx); err != nil {
			e.err = err
		}
	}
}
