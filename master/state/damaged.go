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
func (rp *repairer) markIntact(c *Chain) *ChangeChain {
	for _, r := range c.Damaged {
		if rp.reports.IsRepaired(&c.Config, r) && rp.out.raiseFeature(chain.FeatureDamage) {
			return &ChangeChain{Kind: ChangeDamage, Replicas: []chain.ReplicaID{r}, Reason: "it can read all its rows"}
		}
	}
	return nil
}

// markDamaged records the damage of a member that cannot be replaced now. After a restart, nobody may read the
// damaged rows again. Until they are repaired, the chain is incomplete and keeps its former members, which may
// have them intact.
func (rp *repairer) markDamaged(c *Chain) *ChangeChain {
	for _, r := range rp.members.damagedMembers(c) {
		if !slices.Contains(c.Damaged, r) && rp.out.raiseFeature(chain.FeatureDamage) {
			return &ChangeChain{Kind: ChangeDamage, Replicas: []chain.ReplicaID{r}, Damaged: true, Reason: rp.members.whyDamaged(c, r)}
		}
	}
	return nil
}

// replaceDamaged handles a member that is still damaged, if another one is intact.
func (rp *repairer) replaceDamaged(c *Chain) *ChangeChain {
	cfg := &c.Config
	i := slices.IndexFunc(cfg.Serving, func(r chain.ReplicaID) bool { return rp.reports.IsStillDamaged(cfg, r) })
	if i < 0 || !rp.members.hasIntact(c) {
		return nil
	}
	r, tail, others := cfg.Serving[i], len(cfg.Serving)-1, len(cfg.Settled)
	if cfg.IsSettled(r) {
		others--
	}
	switch {
	case others >= int(cfg.MinAck):
		return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{r}, Void: true, Reason: rp.members.whyDamaged(c, r)}
	case i == tail && len(cfg.Settled) == len(cfg.Serving) && rp.members.isIntact(c, cfg.Serving[tail-1]):
		if !rp.out.raiseFeature(chain.FeatureRotate) {
			return nil
		}
		return &ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{r}, Reason: rp.members.whyDamaged(c, r)}
	}
	return nil
}
