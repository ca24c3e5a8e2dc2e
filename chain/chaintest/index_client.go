package chaintest

import (
	"errors"

	"catena/chain"
	"catena/chain/index"
)

// call is one operation of a client, including all its attempts.
type call struct {
	client   int
	cmd      command
	began    Real
	ended    Real
	out      answer
	done     bool // answered
	noEffect bool // every attempt was refused, so the operation had no effect
	tries    int
	// unknown is set if an attempt may have been executed.
	unknown bool
	// floor is the newest change of the key that any client knew when the call began. The answer
	// must not be older.
	floor uint64
}

// try is one attempt, that is, one request.
type try struct {
	call    *call // nil if a head sends the command to itself
	repeat  bool
	barrier bool // sends an index.Barrier instead of the command, and ignores the reply
	node    int
	ended   bool // answered or abandoned
}

// client executes one call after the other.
type client struct {
	c       *indexChain
	id      int
	current *call
}

func (cl *client) next() {
	c := cl.c
	if c.quiet && c.callsLeft <= 0 {
		return
	}
	c.callsLeft--
	c.lastOp++
	cmd := command{op: c.lastOp, key: c.w.Rand.IntN(c.opt.Keys), value: c.lastOp}
	switch n := c.w.Rand.IntN(10); {
	case n < 4:
		cmd.kind = opRead
	case n < 7:
		cmd.kind = opPut
	case n < 9:
		cmd.kind = opPutAbsent
	default:
		cmd.kind = opDelete
	}
	if cmd.kind == opPutAbsent && c.w.Chance(0.3) {
		cmd.kind = opDelete
	}
	if c.splits != nil && cmd.kind != opRead { // a tablet's other answers lack the seq that the checks need
		cmd.kind = opPut
	}
	k := &call{client: cl.id, cmd: cmd, began: c.w.Now(), floor: c.checks.floor[cmd.key]}
	cl.current = k
	c.calls = append(c.calls, k)
	c.w.Trace.Logf("%s client %d: %s key %d value %d (op %d)", c.w.Now(), cl.id, cmd.kind, cmd.key, cmd.value, cmd.op)
	cl.try(k)
}

// try sends the call to the head or tail of the configuration that the client uses.
func (cl *client) try(k *call) {
	c := cl.c
	if c.splits != nil {
		c = c.routeByKey(k)
	}
	cfg := c.route()
	to := cfg.Head()
	if k.cmd.kind == opRead {
		to = cfg.Tail()
	}
	k.tries++
	t := &try{call: k, repeat: k.unknown, node: NodeOf(to)}
	arrived := false
	c.net.Carry(ClientNode, t.node, func() {
		if arrived { // the transport delivers a request at most once
			return
		}
		arrived = true
		cl.arrive(t, c.procs[to])
	})
	c.w.After(c.w.Between(c.opt.Timeout/2, c.opt.Timeout), func() { cl.timeout(t) })
}

// route returns the configuration that a client uses. It is sometimes outdated, to test what a
// former head or tail still answers.
func (c *indexChain) route() chain.Config {
	h := c.master.History
	switch n := c.w.Rand.IntN(100); {
	case n < 35:
		return h[max(0, len(h)-1-c.w.Rand.IntN(4))]
	case n < 40:
		return h[c.w.Rand.IntN(len(h))]
	}
	return c.master.Config
}

func (cl *client) arrive(t *try, p *indexProc) {
	c := cl.c
	if p == nil || p.r == nil {
		return
	}
	p.whenAwake(p.gen, func() {
		if t.call.cmd.kind == opRead {
			cl.read(p, t)
			return
		}
		p.propose(t)
		if c.w.Chance(0.05) {
			p.propose(&try{call: t.call, barrier: true, node: t.node})
		}
	})
}

// read reads the row and checks the lease before and after, sometimes long after.
func (cl *client) read(p *indexProc, t *try) {
	c := p.c
	epoch, gen := p.serve.Epoch, p.gen
	if !p.mayAnswer(epoch) {
		cl.refused(p, t)
		return
	}
	a, err := p.machine.read(p.rows, t.call.cmd.key)
	slow := int64(0)
	if c.w.Chance(0.2) {
		slow = c.w.Between(0, c.opt.Index.Lease)
	}
	c.w.After(slow, func() {
		p.whenAwake(gen, func() {
			if !p.mayAnswer(epoch) || a.refused {
				cl.refused(p, t)
				return
			}
			if err != nil {
				c.w.Fail("replica %s serves an inconsistent row: %v", p.id, err)
			}
			c.checkRead(p, t.call, a)
			c.net.Carry(p.n.id, ClientNode, func() { cl.answered(t, a) })
		})
	})
}

func (cl *client) refused(p *indexProc, t *try) {
	cl.c.net.Carry(p.n.id, ClientNode, func() { cl.retry(t) })
}

func (cl *client) answered(t *try, a answer) {
	if t.ended || t.call != cl.current {
		return
	}
	t.ended = true
	k := t.call
	k.done, k.out = true, a
	cl.finish(k)
}

func (cl *client) finish(k *call) {
	c := cl.c
	k.ended = c.w.Now()
	if k.done {
		c.checkAnswer(k)
	}
	c.w.Trace.Logf("%s client %d: op %d ends: done %v %+v", c.w.Now(), cl.id, k.cmd.op, k.done, k.out)
	c.w.Trace.Note(2, k.cmd.op, k.out.seq, uint64(c.w.Now()))
	cl.current = nil
	c.w.After(c.w.Between(0, c.opt.Think), cl.next)
}

// retry starts another attempt after a refusal or a timeout.
func (cl *client) retry(t *try) {
	k := t.call
	if t.ended || k != cl.current {
		return
	}
	t.ended = true
	if k.tries >= cl.c.opt.Tries {
		k.noEffect = !k.unknown
		cl.finish(k)
		return
	}
	cl.c.w.After(cl.c.w.Between(chain.Millisecond, cl.c.opt.Timeout/4), func() {
		if k == cl.current {
			cl.try(k)
		}
	})
}

// timeout abandons an attempt. It may still take effect.
func (cl *client) timeout(t *try) {
	k := t.call
	if t.ended || k != cl.current {
		return
	}
	k.unknown = true
	cl.retry(t)
}

// onReply sends a replica's reply to the client.
func (c *indexChain) onReply(p *indexProc, t *try, e index.Reply) {
	if t.barrier || t.call == nil {
		return
	}
	cl := c.clients[t.call.client]
	if e.Err == nil {
		a := e.Answer.(answer)
		if a.refused {
			cl.refused(p, t)
			return
		}
		c.checkReply(p, t.call, a)
		c.net.Carry(p.n.id, ClientNode, func() { cl.answered(t, a) })
		return
	}
	var refusal *chain.Refusal
	if !errors.As(e.Err, &refusal) {
		c.w.Fail("replica %s returns an unexpected error: %v", p.id, e.Err)
		return
	}
	c.refusals[refusal.Kind]++
	c.net.Carry(p.n.id, ClientNode, func() {
		if refusal.Kind == chain.RefusedUnknown && !t.ended && t.call == cl.current {
			t.call.unknown = true
		}
		cl.retry(t)
	})
}
