package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// A member with damaged rows still has all others, so it stays in its chain until the chain can commit
// without it. Meanwhile, an intact member has to be the tail, because the tail serves reads and fills
// joiners.

// rotate makes the tail the head. All members must be settled, because a head holds no lease and could
// never settle.
func (n *Chain) rotate(st *State, r chain.ReplicaID, isDamaged bool) error {
	cfg := &n.Config
	switch last := len(cfg.Serving) - 1; {
	case st.Feature < chain.FeatureRotate:
		return fmt.Errorf("the feature level is %d, not %d", st.Feature, chain.FeatureRotate)
	case last < 1 || r != cfg.Tail():
		return fmt.Errorf("%s is not the tail of others", r)
	case len(cfg.Settled) < len(cfg.Serving):
		return errors.New("a member has not settled yet")
	default:
		cfg.Serving = slices.Insert(cfg.Serving[:last], 0, r)
		if isDamaged {
			n.Damaged = append(n.Damaged, r)
		}
		return nil
	}
}

// markDamage records whether a member has damaged rows.
func (n *Chain) markDamage(st *State, r chain.ReplicaID, damaged bool) error {
	switch was := slices.Contains(n.Damaged, r); {
	case st.Feature < chain.FeatureDamage:
		return fmt.Errorf("the feature level is %d, not %d", st.Feature, chain.FeatureDamage)
	case n.Config.Position(r) < 0:
		return fmt.Errorf("%s does not serve", r)
	case was == damaged:
		return errors.New("changes nothing")
	case damaged:
		n.Damaged = append(n.Damaged, r)
	default:
		n.Damaged = slices.DeleteFunc(n.Damaged, func(d chain.ReplicaID) bool { return d == r })
	}
	return nil
}

// markIntact records that the rows of a member were repaired.
func (p *planner) markIntact(c *Chain) *ChangeChain {
	for _, r := range c.Damaged {
		if _, ok := p.repaired[reportKey{c.Config.Chain, r}]; ok && p.raiseFeature(chain.FeatureDamage) {
			return &ChangeChain{Kind: ChangeDamage, Replicas: []chain.ReplicaID{r}, Reason: "it can read all its rows"}
		}
	}
	return nil
}

// markDamaged records the damage of a member that cannot be replaced now. After a restart, nobody may read the
// damaged rows again. Until they are repaired, the chain is incomplete and keeps its former members, which may
// have them intact.
func (p *planner) markDamaged(c *Chain) *ChangeChain {
	for _, r := range p.damagedMembers(c) {
		if !slices.Contains(c.Damaged, r) && p.raiseFeature(chain.FeatureDamage) {
			return &ChangeChain{Kind: ChangeDamage, Replicas: []chain.ReplicaID{r}, Damaged: true, Reason: p.whyDamaged(c, r)}
		}
	}
	return nil
}

// raiseFeature reports whether the feature level is high enough. If not, it plans to raise it.
func (p *planner) raiseFeature(level uint32) bool {
	if p.st.Feature >= level {
		return true
	}
	if !p.raising {
		p.raising = true
		p.emit(Command{Feature: &SetFeature{Level: level}})
	}
	return false
}

// replaceDamaged handles a member that is still damaged, if another one is intact.
func (p *planner) replaceDamaged(c *Chain) *ChangeChain {
	cfg := &c.Config
	i := slices.IndexFunc(cfg.Serving, func(r chain.ReplicaID) bool { return p.isStillDamaged(c, r) })
	if i < 0 || !p.hasIntact(c) {
		return nil
	}
	r, tail, others := cfg.Serving[i], len(cfg.Serving)-1, len(cfg.Settled)
	if cfg.IsSettled(r) {
		others--
	}
	switch {
	case others >= int(cfg.MinAck):
		return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{r}, Void: true, Reason: p.whyDamaged(c, r)}
	case i == tail && len(cfg.Settled) == len(cfg.Serving) && p.isIntact(c, cfg.Serving[tail-1]):
		if !p.raiseFeature(chain.FeatureRotate) {
			return nil
		}
		return &ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{r}, Reason: p.whyDamaged(c, r)}
	}
	return nil
}

// isDamaged reports whether a replica has reported damaged rows.
func (p *planner) isDamaged(c *Chain, r chain.ReplicaID) bool {
	_, ok := p.damaged[reportKey{c.Config.Chain, r}]
	return ok || slices.Contains(c.Damaged, r)
}

// isStillDamaged reports whether a member has reported damage since the masters started and since another member
// was repaired. What repaired one, such as the delete of a damaged object, may have repaired all, but they check
// their rows at different times.
func (p *planner) isStillDamaged(c *Chain, r chain.ReplicaID) bool {
	damage, ok := p.damaged[reportKey{c.Config.Chain, r}]
	return ok && !slices.ContainsFunc(c.Config.Serving, func(other chain.ReplicaID) bool {
		repair, ok := p.repaired[reportKey{c.Config.Chain, other}]
		return ok && !repair.Epoch.Less(damage.Epoch)
	})
}

func (p *planner) whyDamaged(c *Chain, r chain.ReplicaID) string {
	why := "it has damaged rows"
	if rep, ok := p.damaged[reportKey{c.Config.Chain, r}]; ok {
		why += ": " + rep.Detail
	}
	return why
}

// damagedMembers returns the serving members with damaged rows.
func (p *planner) damagedMembers(c *Chain) []chain.ReplicaID {
	return slices.DeleteFunc(slices.Clone(c.Config.Serving), func(r chain.ReplicaID) bool { return !p.isDamaged(c, r) })
}

// wanted returns how many members a chain should have. To replace a damaged one without which it could not
// commit, it needs another member first.
func (p *planner) wanted(c *Chain) int {
	cfg := &c.Config
	damaged := slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return p.isStillDamaged(c, r) })
	if len(cfg.Serving) <= int(cfg.MinAck) && damaged && p.isIntact(c, cfg.Tail()) {
		return max(int(cfg.Factor), len(cfg.Serving)+1)
	}
	return int(cfg.Factor)
}

// hasIntact reports whether a settled member is intact. Otherwise, replacing the damaged ones gains nothing.
func (p *planner) hasIntact(c *Chain) bool {
	return slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool { return p.isIntact(c, r) })
}

// isIntact reports whether a member is up and has reported no damage.
func (p *planner) isIntact(c *Chain, r chain.ReplicaID) bool {
	return p.works(c, r) && !p.isDamaged(c, r) && !c.isSuspect(r)
}
