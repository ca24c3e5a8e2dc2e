package codedsim

import (
	"errors"
	"iter"

	"catena/chain"
	"catena/chain/chaintest"
)

// callTimeout is how long a caller waits for an answer.
const callTimeout = 120 * ms

var (
	errNoAnswer = errors.New("no answer")
	errDown     = errors.New("the member does not run")
	// errStopped unwinds the stack of a task.
	errStopped = errors.New("task stopped")
)

// process is a node or a gateway. Its tasks end when it crashes.
type process struct {
	sim *sim
	// number is its node in the network.
	number int
	cmap   *chain.Map
	// tasks has the function that stops each task.
	tasks map[*task]func()
}

// task is a coroutine that takes the place of a driver's goroutine. It runs only within events of the world, so a run stays
// deterministic.
type task struct {
	*process
	yield  func(struct{}) bool
	resume func() (struct{}, bool)
}

func (p *process) spawn(f func(*task)) {
	t := &task{process: p}
	t.resume, p.tasks[t] = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != errStopped {
				panic(r)
			}
		}()
		t.yield = yield
		f(t)
		delete(p.tasks, t)
	})
	p.sim.w.After(0, func() { t.resume() })
}

func (p *process) stopTasks() {
	for _, stop := range p.tasks {
		stop()
	}
	clear(p.tasks)
}

// await calls start, and returns the first result that it passes to done, or errNoAnswer after the timeout.
func (t *task) await(timeout int64, start func(done func(error))) (result error) {
	w, isOver := t.sim.w, false
	done := func(err error) {
		if !isOver {
			result, isOver = err, true
			w.After(0, func() { t.resume() })
		}
	}
	start(done)
	w.After(timeout, func() { done(errNoAnswer) })
	if !t.yield(struct{}{}) {
		panic(errStopped)
	}
	return result
}

func (t *task) sleep(d int64) { _ = t.await(d, func(func(error)) {}) }

// stall sometimes pauses a task for longer than a rebuild takes.
func (t *task) stall() {
	if s := t.sim; s.isFaulty && s.w.Chance(s.stalls) {
		t.sleep(s.w.Between(0, 400*ms))
	}
}

// callNode runs serve on a store's node, at most once. The request and the answer may be lost or late.
func (t *task) callNode(to chain.StoreID, serve func(n *node, done func(error))) error {
	n, isServed := t.sim.node(to), false
	return t.await(callTimeout, func(done func(error)) {
		t.carry(t.number, n.number, func() {
			answer := func(err error) { t.carry(n.number, t.number, func() { done(err) }) }
			if isServed {
				return
			}
			if isServed = true; n.isUp {
				serve(n, answer)
			} else {
				answer(errDown)
			}
		})
	})
}

func (t *task) carry(from, to int, arrive func()) {
	if from == to {
		arrive()
		return
	}
	t.sim.net.Carry(from, to, arrive)
}

// call sends a request to a member.
func (t *task) call(to address, r request) error {
	return t.callNode(to.replica.Store, func(n *node, done func(error)) {
		if m := n.running(to); m != nil {
			r(m.member, done)
		} else {
			done(errDown)
		}
	})
}

// readShard reads a shard from a member.
func (t *task) readShard(from address, id chain.ChunkID) ([]byte, error) {
	var shard []byte
	err := t.call(from, func(m *member, done func(error)) {
		b, err := m.read(id)
		shard = b
		done(err)
	})
	if err != nil {
		return nil, err
	}
	return shard, nil
}

// each calls f for all configurations in parallel. It returns the first error, and does not stop the other calls.
func (t *task) each(all []chain.Config, f func(*task, *chain.Config) error) error {
	left := len(all)
	return t.await(10*chain.Second, func(done func(error)) {
		for i := range all {
			t.spawn(func(t *task) {
				err := f(t, &all[i])
				if left--; err != nil || left == 0 {
					done(err)
				}
			})
		}
	})
}

func headOf(c *chain.Config) address { return address{c.Chain, c.Head()} }

func storeID(node int) chain.StoreID { return chain.StoreID{byte(node)} }

func (s *sim) node(id chain.StoreID) *node {
	return s.nodes[chaintest.NodeOf(chain.ReplicaID{Store: id})-1]
}
