package clustersim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/master"
	"catena/master/state"
)

// Some trials begin each episode with a slow repair, so that their other faults hit it.

var repairFaults = []fleetFault{
	{"late return", (*trial).returnLate},
	{"crash in a snapshot", (*trial).crashInSnapshot},
	{"maintenance", (*trial).maintainHost},
}

const (
	// These are the lowest values that an operator can set.
	trialReplaceAfter, trialCap = 10 * time.Second, 1_000_000
	// copyBeginsWithin bounds the time from a loss to the first copy.
	copyBeginsWithin = trialReplaceAfter + 20*time.Second
	// stockInline is the size of the stock's inline bodies.
	stockInline = 16 << 10
)

// repairs reports whether the faults of this trial are aimed at repairs.
func (t *trial) repairs() bool { return t.cfg.Seed%4 == 2 }

// codes reports whether the large objects of such a trial are coded.
func (t *trial) codes() bool { return t.cfg.Seed%8 == 6 }

// prepareRepairs stores enough rows and chunks for a copy at trialCap to take seconds.
func (t *trial) prepareRepairs(ctx context.Context, p *Process) error {
	if t.codes() {
		code := chain.Code{K: 2, M: 1}
		if _, err := p.Operator.SetCoding(ctx, master.CodingOrder{Code: code, IsDefault: new(true)}); err != nil {
			return err
		}
		if err := t.waitReplicated(); err != nil {
			return err
		}
		if !p.Client.CanCode(code) {
			return errors.New("clustersim: no coding group accepts chunks")
		}
	}
	t.stock = newLedgerIn("stock", 4, 10*time.Millisecond, append(slices.Repeat([]int64{stockInline}, 15), chain.MinCoded)...)
	if err := t.stock.Prepare(ctx, p); err != nil {
		return err
	}
	for t.stock.Verdict().Acked < 160 && ctx.Err() == nil {
		burst, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		t.stock.Run(burst, p)
		cancel()
	}
	_, err := p.Operator.SetRepair(ctx, state.SetRepair{ReplaceAfterMs: new(trialReplaceAfter.Milliseconds())})
	return err
}

// changePace sets a cap and a random share. A fault may prevent it.
func (t *trial) changePace(limit int64) {
	share := pick(t.rng, []uint8{1, 40, 100})
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if p := t.gateway.proc; p != nil {
		_, err := p.Operator.SetRepair(ctx, state.SetRepair{Share: &share, Cap: &limit})
		t.cfg.Log("share %d, cap %d: %v", share, limit, err)
	}
}

// watchForCopies returns a function that reports whether a chain has a replica that does not exist yet. The cluster must have settled.
func (t *trial) watchForCopies() func(*chain.Config) bool {
	before := &state.State{}
	for _, c := range t.masters {
		if st := c.proc.Masters.Backup(); st != nil && st.Version > before.Version {
			before = st
		}
	}
	return func(c *chain.Config) bool {
		old := before.Chain(c.Chain)
		return old != nil && slices.ContainsFunc(slices.Concat(c.Serving, c.Syncing), func(r chain.ReplicaID) bool { return r.Incarnation >= old.Next })
	}
}

// awaitChain returns the first configuration that isWanted accepts.
func (t *trial) awaitChain(within time.Duration, isWanted func(*chain.Config) bool) (chain.Config, bool) {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for _, c := range t.gateway.proc.Map().Chains {
			if isWanted(&c) {
				return c, true
			}
		}
	}
	return chain.Config{}, false
}

// returnLate brings a host back after its replacement has begun.
func (t *trial) returnLate() bool {
	c, hasNewCopy := pick(t.rng, t.stores), t.watchForCopies()
	t.powerOff(c)
	isReplacing := func(c *chain.Config) bool {
		return (hasNewCopy(c) || len(c.Syncing) > 0) && (c.Kind == chain.KindCoded || !t.codes())
	}
	var err error
	if _, began := t.awaitChain(copyBeginsWithin, isReplacing); !began {
		err = fmt.Errorf("no copy has begun within %s", copyBeginsWithin)
	}
	t.note(c, "replacement", err)
	t.sleep(time.Second)
	t.boot(c)
	return true
}

// crashInSnapshot empties a member of the stock's tablet, and cuts the power of the joiner or its source during the copy.
func (t *trial) crashInSnapshot() bool {
	rec, err := t.gateway.proc.recordOf(t.load, t.stock.Bucket())
	if err != nil {
		t.note(t.gateway, "find the stock", err)
		return false
	}
	id := t.gateway.proc.Map().Find(chain.OwnerKey(rec.ID, "")).Chain
	c := t.MachineOf(pick(t.rng, t.gateway.proc.Map().Chains[id].Serving).Store)
	t.hasLostDisk = true
	t.kill(c)
	t.note(c, "disk emptied", c.Empty(c.Disks()[0]))
	t.boot(c)
	cfg, began := t.awaitChain(copyBeginsWithin, func(c *chain.Config) bool { return c.Chain == id && len(c.Syncing) > 0 })
	if !began {
		t.note(c, "refill", fmt.Errorf("chain %d has no joiner after %s", id, copyBeginsWithin))
		return false
	}
	t.sleep(time.Second)
	t.cfg.Log("  joiners of chain %d: %v", id, t.gateway.proc.Map().Chains[id].Syncing)
	victim := t.MachineOf(pick(t.rng, []chain.ReplicaID{cfg.Tail(), cfg.Syncing[0]}).Store)
	t.powerOff(victim)
	t.sleep(4 * time.Second)
	t.boot(victim)
	return false
}

// maintainHost stops a host for longer than trialReplaceAfter. No copy may be made in its place until the maintenance ends.
func (t *trial) maintainHost() bool {
	const length = 2 * trialReplaceAfter
	c, hasNewCopy := pick(t.rng, t.stores), t.watchForCopies()
	_, err := t.gateway.proc.Operator.Maintain(t.load, master.MaintenanceOrder{Host: c.Node().Host, For: length, AcceptOutage: true})
	t.note(c, "maintenance", err)
	t.kill(c)
	if cfg, began := t.awaitChain(length-2*time.Second, hasNewCopy); began {
		t.note(c, "maintenance", fmt.Errorf("chain %d has replaced it: %v, joiners %v", cfg.Chain, cfg.Serving, cfg.Syncing))
	}
	return true
}
