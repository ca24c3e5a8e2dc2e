package master

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/ticks"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// driver plans and commits the changes of chains, nodes and voters. Only its goroutine has a reference to it.
type driver struct {
	s *Server
	// preparedTerm is the term of Server.prepared.
	preparedTerm uint64
	search       moveSearch
	// newcomer tracks the progress of the server without a vote. stalledNodes has the nodes whose new voter made
	// none, the most recent one last.
	newcomer     newcomer
	unheard      unheardTracker
	stalledNodes []chain.NodeID
	gathering    gathering
	// hasUnreadableGroups is what logUnreadableGroups last found in this term.
	hasUnreadableGroups bool
	// committedNow is the commit index at the last run.
	committedNow uint64
}

// discardTicks is the interval at which former members are discarded. That is never urgent, and each commit sends a map to all nodes.
const discardTicks = 4

// run plans and applies changes while a voter of this process is the leader. That voter may die at any step, and
// newest may then return nil.
func (dr *driver) run() {
	tick := ticks.Next(dr.s.cfg.Timing.Tick)
	for count := 0; ; {
		isTick, moves := false, state.Moves{}
		select {
		case <-dr.s.stopping:
			return
		case <-tick:
			tick, isTick = ticks.Next(dr.s.cfg.Timing.Tick), true
			count++
			dr.search.idle.ticks++
		case moves = <-dr.search.result:
			if dr.search.result = nil; moves.IsEmpty() {
				continue
			}
		case <-dr.s.wakeup:
		}
		v := dr.s.leader()
		if !dr.prepare(v) {
			if st := dr.s.newest(); st != nil && dr.s.cfg.Network != nil {
				dr.s.obs.PruneAsFollower(st)
			}
			continue
		}
		dr.recordNodes(v) // nodes send heartbeats only to the recorded voters
		if dr.yieldIfUnheard(v, isTick) {
			continue
		}
		st, obs := dr.reconcile(v, isTick)
		if !moves.IsEmpty() {
			dr.commitMoves(v, moves)
		} else if st != nil {
			dr.beginSearch(st, obs)
		}
		dr.markStarted(v)
		if isTick {
			dr.watchNewcomer(v.servers())
			dr.logUnreadableGroups(v.fsm.state())
		}
		dr.maintainVoters(v)
		if isTick && count%discardTicks == 0 {
			dr.discardFormer(v)
		}
		if isTick && count%failingTicks == 0 {
			dr.s.tasks.Go(func() { (&driver{s: dr.s}).drainFailing(v) }) // its forecast searches for moves
		}
		dr.removeDrained(v)
	}
}

// prepare makes sure that a new leader has applied everything committed before its term,
// and that the cluster state exists.
func (dr *driver) prepare(v *voter) bool {
	if v == nil {
		if dr.s.prepared.Swap(nil) != nil {
			dr.s.wanted.Store(nil)
			dr.s.obs.SetLeader(false)
		}
		return false
	}
	if dr.s.prepared.Load() == v && dr.preparedTerm == v.raft.CurrentTerm() {
		return true
	}
	dr.s.prepared.Store(nil)
	dr.s.leaving.Store(nil) // the barrier may need its vote, and commits the configuration
	dr.newcomer, dr.unheard = newcomer{}, unheardTracker{handOvers: dr.unheard.handOvers}
	dr.preparedTerm, dr.hasUnreadableGroups = v.raft.CurrentTerm(), false
	if err := dr.s.barrier(context.Background(), v); err != nil {
		dr.s.cfg.Logger.Debug("leader is not ready", "store", shortID(v.store), "err", err)
		return false
	}
	if err := dr.initCluster(v); err != nil {
		dr.failIfPermanent(err)
		return false
	}
	if err := dr.enableNodes(v); err != nil {
		dr.s.cfg.Logger.Debug("leader is not ready", "store", shortID(v.store), "err", err)
		return false
	}
	dr.s.prepared.Store(v)
	dr.s.obs.SetLeader(true)
	dr.s.obs.EndCutOff()
	dr.s.cfg.Logger.Info("master elected", "store", v.store.String(), "version", v.fsm.version())
	dr.s.pub.enable()
	dr.s.readyOnce.Do(func() { close(dr.s.ready) })
	return true
}

// failIfPermanent fails the server on errors that only an operator can resolve: the log
// belongs to another cluster, or the cluster cannot be created as configured.
func (dr *driver) failIfPermanent(err error) {
	var refused *state.RefusedError
	if !errors.As(err, &refused) && !errors.Is(err, errForeign) {
		dr.s.cfg.Logger.Debug("leader is not ready", "err", err)
		return
	}
	dr.s.fatalOnce.Do(func() {
		dr.s.cfg.Logger.Error("master cannot serve", "err", err)
		dr.s.fatalErr.Store(&err)
		close(dr.s.fatal)
	})
}

// errForeign is returned when the log belongs to another cluster.
var errForeign = errors.New("master: log belongs to another cluster")

// initCluster creates the cluster state, or checks the cluster id of the existing one.
func (dr *driver) initCluster(v *voter) error {
	st := v.fsm.state()
	if st.Cluster.IsZero() {
		sum := sha256.Sum256([]byte("init " + dr.s.cfg.Cluster.String()))
		cmd := state.Command{Init: &state.Init{
			Cluster: dr.s.cfg.Cluster, Stores: dr.s.cfg.Stores, Tablets: dr.s.cfg.Tablets, DataChains: dr.s.cfg.DataChains, Factor: dr.s.cfg.Factor,
			Feature: chain.NewestFeature, Code: dr.s.cfg.Code, IsStandard: dr.s.cfg.IsStandard, Wish: dr.s.cfg.Wish, SSDs: dr.s.cfg.SSDs,
		}}
		copy(cmd.Op[:], sum[:])
		if err := dr.s.applyAll(context.Background(), v, []state.Command{cmd})[0]; err != nil {
			return err
		}
		st = v.fsm.state()
	}
	if st.Cluster != dr.s.cfg.Cluster {
		return fmt.Errorf("%w: %s, want %s", errForeign, st.Cluster, dr.s.cfg.Cluster)
	}
	return nil
}

// maxRounds bounds the rounds of one reconciliation. The driver continues after its other work.
const maxRounds = 16

// reconcile plans and applies changes until there is nothing left to do. Moves advance only at ticks, so that their steps
// share log entries. Each entry costs the voters a sync and all nodes a new map, which delays clients.
// If the planner has nothing left, reconcile returns its last input. Otherwise the state is nil.
func (dr *driver) reconcile(v *voter, isTick bool) (*state.State, state.Observed) {
	for range maxRounds {
		st := v.fsm.state()
		obs := dr.s.observed(st)
		if isTick && dr.search.idle.shouldPlanMoves(st.Version) {
			dr.search.isDue = true
		}
		urgent := obs
		urgent.Limits.Rebalance = false
		cmds := state.Next(st, urgent)
		if len(cmds) == 0 {
			return st, obs
		}
		if !isTick {
			cmds = slices.DeleteFunc(cmds, st.AdvancesMove)
		}
		if dr.noteChanges(cmds, dr.s.applyAll(context.Background(), v, cmds)) == 0 {
			return nil, state.Observed{}
		}
	}
	dr.s.wake()
	return nil, state.Observed{}
}

// markStarted commits which chains have started. If that fails, the next tick tries again.
func (dr *driver) markStarted(v *voter) {
	cmds := state.Started(v.fsm.state(), dr.s.obs.Confirm())
	if err := errors.Join(dr.s.applyAll(context.Background(), v, cmds)...); err != nil {
		dr.s.cfg.Logger.Debug("chains not marked as started", "err", err)
	}
}

// noteChanges logs and counts the results of commands, and returns how many were applied.
// A refusal is harmless: the state has changed since the plan, and the next round plans
// again. If an outcome is unknown, the next round sees it in the state.
func (dr *driver) noteChanges(cmds []state.Command, errs []error) int {
	unknown, last := 0, error(nil)
	var applied []state.Command
	for i, err := range errs {
		if err == nil {
			applied = append(applied, cmds[i])
			dr.s.met.change(cmds[i])
			dr.s.obs.NoteEviction(cmds[i])
			continue
		}
		dr.s.met.refused.Inc()
		var refused *state.RefusedError
		if errors.As(err, &refused) {
			dr.s.cfg.Logger.Debug("change refused", "change", cmds[i].String(), "err", err)
			continue
		}
		unknown, last = unknown+1, err
	}
	for _, change := range describeChanges(applied) {
		dr.s.cfg.Logger.Info("applied configuration change", "change", change)
	}
	if unknown > 0 {
		dr.s.cfg.Logger.Warn("changes not confirmed; planning again", "changes", unknown, "err", last)
	}
	return len(applied)
}

// describeChanges returns a text for each change. A lost disk changes every chain, and so many
// lines would bury the one about the disk: more than a few changes of chains share a text.
func describeChanges(cmds []state.Command) (texts []string) {
	const most = 3
	var chains []string
	for _, c := range cmds {
		if c.Change != nil || c.Unneeded != nil || c.Discard != nil || c.HandBack != nil {
			chains = append(chains, c.String())
		} else {
			texts = append(texts, c.String())
		}
	}
	if n := len(chains) - 1; n >= most {
		chains = []string{fmt.Sprintf("%s; and %d more changes of chains", chains[0], n)}
	}
	return append(texts, chains...)
}

// future is a pending result of the Raft library.
type future interface{ Error() error }

// wait starts a command and waits until it completes, the voter dies, the context ends, or
// Timing.Apply has passed. On a hanging disk, even starting a command blocks.
func (s *Server) wait(ctx context.Context, v *voter, start func() future) error {
	done := make(chan error, 1)
	go func() { done <- v.call(start) }()
	t := time.NewTimer(s.cfg.Timing.Apply)
	defer t.Stop()
	select {
	case err := <-done:
		if err == nil && v.isDead() {
			return errVoterDead
		}
		return err
	case <-v.dead:
		return errVoterDead
	case <-s.stopping:
		return ErrNoLeader
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return errors.New("master: timed out, the outcome is unknown")
	}
}

// barrier commits an empty entry, and waits until the leader has applied all earlier ones.
func (s *Server) barrier(ctx context.Context, leader *voter) error {
	return s.wait(ctx, leader, func() future { return leader.raft.Barrier(s.cfg.Timing.Apply) })
}

// batch is the maximum number of commands in a log entry.
const batch = 256

// applyAll commits commands in order and returns an error for each. After an error that
// is not a refusal the outcome is unknown. The same command can then be retried, because
// an op id takes effect only once.
func (s *Server) applyAll(ctx context.Context, v *voter, cmds []state.Command) []error {
	var errs []error
	for part := range slices.Chunk(cmds, batch) {
		results, err := s.applyEntry(ctx, v, part)
		for i := range part {
			if err != nil {
				errs = append(errs, err)
				continue
			}
			errs = append(errs, results[i].Err())
		}
	}
	return errs
}

func (s *Server) applyEntry(ctx context.Context, v *voter, cmds []state.Command) ([]state.Result, error) {
	b, err := state.Encode(cmds)
	if err != nil {
		return nil, err
	}
	var f raft.ApplyFuture
	start := func() future {
		f = v.raft.Apply(b, s.cfg.Timing.Apply)
		return f
	}
	if err := s.wait(ctx, v, start); err != nil {
		return nil, err
	}
	o, ok := f.Response().(outcome)
	switch {
	case !ok:
		return nil, fmt.Errorf("master: unexpected response of type %T", f.Response())
	case o.err != nil:
		return nil, o.err
	case len(o.results) != len(cmds):
		return nil, fmt.Errorf("master: %d results for %d commands", len(o.results), len(cmds))
	}
	return o.results, nil
}

// newOp returns a random op id.
func newOp() (id chain.OpID) {
	_, _ = rand.Read(id[:]) // never fails
	return id
}

// do commits an operator's command on the current leader. If the outcome is unknown, it
// retries with the same op id.
func (s *Server) do(ctx context.Context, cmd state.Command) error {
	return s.doChecked(ctx, cmd, func(*voter) error { return nil })
}

// doChecked is like do, but calls check before each attempt, because another leader may have changed the state meanwhile.
func (s *Server) doChecked(ctx context.Context, cmd state.Command, check func(leader *voter) error) error {
	cmd.Op = newOp()
	return s.withLeader(ctx, func(v *voter) error {
		if err := check(v); err != nil {
			return err
		}
		return s.applyAll(ctx, v, []state.Command{cmd})[0]
	})
}

// withLeader calls attempt with the local leader until it succeeds or is refused.
func (s *Server) withLeader(ctx context.Context, attempt func(leader *voter) error) error {
	var last error
	for {
		if v := s.leader(); v != nil {
			err := attempt(v)
			var refused *state.RefusedError
			if err == nil || errors.As(err, &refused) {
				return err
			}
			last = err
		}
		t := time.NewTimer(s.cfg.Timing.Tick)
		select {
		case <-ctx.Done():
			t.Stop()
			return fmt.Errorf("%w: the outcome is unknown: %w (last try: %v)", ErrNoLeader, ctx.Err(), last)
		case <-s.stopping:
			t.Stop()
			return ErrNoLeader
		case <-t.C:
		}
	}
}

// Plan describes the changes that the driver would make next.
func (s *Server) Plan() string {
	st, obs, err := s.plannerInput()
	if err != nil {
		return "no master state available\n"
	}
	return state.Describe(state.Next(st, obs))
}
