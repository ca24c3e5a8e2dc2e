package state

import (
	"fmt"
	"strings"

	"catena/chain"
)

// String describes the command in one line for operators.
func (c Command) String() string {
	switch {
	case c.Init != nil:
		return fmt.Sprintf("create cluster %s with %d stores, %d tablets, %d data chains", c.Init.Cluster, len(c.Init.Stores), c.Init.Tablets, c.Init.DataChains)
	case c.AddStore != nil:
		return fmt.Sprintf("add store %s", c.AddStore.Store.ID)
	case c.Replace != nil:
		return fmt.Sprintf("replace store %s with %s", c.Replace.Old, c.Replace.Store.ID)
	case c.SetStore != nil:
		return c.SetStore.String()
	case c.Change != nil:
		return c.Change.String()
	case c.Factor != nil:
		why := map[bool]string{true: "three hosts have room, and no operator has chosen a factor"}[c.Factor.Automatic]
		return because(fmt.Sprintf("change the factor from %d to %d", c.Factor.Expect, c.Factor.Factor), why)
	case c.Feature != nil:
		return fmt.Sprintf("raise the feature level to %d", c.Feature.Level)
	case c.Started != nil:
		return fmt.Sprintf("mark %d chains as started", len(c.Started.Chains))
	case c.Unneeded != nil:
		return fmt.Sprintf("chain %d: %s is no longer needed", c.Unneeded.Chain, c.Unneeded.Replica)
	case c.Discard != nil:
		why := map[bool]string{true: "a new copy needs its space"}[c.Discard.MakeRoom]
		return because(fmt.Sprintf("chain %d: discard %s", c.Discard.Chain, c.Discard.Replica), why)
	case c.Domain != nil:
		return fmt.Sprintf("store %s is now in the failure domain %q", c.Domain.ID, strings.TrimSpace(strings.Join(c.Domain.Domain[:], " ")))
	case c.Node != nil:
		voter := map[bool]string{true: "with a voter"}[c.Node.Voter]
		return because(fmt.Sprintf("node %s runs %s on %s at %s", c.Node.ID, c.Node.Roles, c.Node.Host, c.Node.Address), voter)
	case c.Chains != nil:
		return fmt.Sprintf("create %d tablets and %d data chains", c.Chains.Tablets, c.Chains.DataChains)
	case c.Intent != nil:
		return c.Intent.String()
	case c.Pause != nil:
		return map[bool]string{true: "stop all moves", false: "resume moves"}[*c.Pause]
	case c.RemoveStore != nil:
		return fmt.Sprintf("remove store %s", c.RemoveStore)
	case c.RemoveNode != nil:
		return fmt.Sprintf("remove node %s", c.RemoveNode)
	case c.AddChains != nil:
		return fmt.Sprintf("add %d data chains", len(c.AddChains.Members))
	case c.Coding != nil:
		return fmt.Sprintf("enable the code %s", c.Coding.Code)
	case c.Choice != nil && c.Choice.Code.IsZero():
		return "choose copies, because no code suits the stores"
	case c.Choice != nil:
		return fmt.Sprintf("choose the code %s", c.Choice.Code)
	case c.Layout != nil:
		return fmt.Sprintf("store objects with %s", c.Layout.Layout)
	case c.Retire != nil:
		return fmt.Sprintf("retire the code %s", c.Retire.Code)
	case c.AddGroups != nil:
		return fmt.Sprintf("add %d coding groups of %s", len(c.AddGroups.Members), c.AddGroups.Code)
	case c.BeginSplit != nil:
		return because(fmt.Sprintf("chain %d: split its tablet", c.BeginSplit.Chain), c.BeginSplit.Reason)
	case c.FinishSplit != nil:
		return fmt.Sprintf("chain %d: pass the upper keys of its tablet to the new chain %d", c.FinishSplit.Chain, c.FinishSplit.Child.Chain)
	case c.Maintain != nil:
		return fmt.Sprintf("hold off the replacement of host %s for %d s", c.Maintain.Host, c.Maintain.ForMs/1000)
	case c.Trust != nil:
		return c.Trust.String()
	case c.GiveUp != nil:
		return because(fmt.Sprintf("chain %d after epoch %s: GIVE UP its data", c.GiveUp.Chain, c.GiveUp.Expect), c.GiveUp.Reason)
	case c.Release != nil:
		return "delete what was kept for the chains that were given up"
	case c.Repair != nil:
		return "change the settings of repair"
	case c.HandBack != nil:
		return fmt.Sprintf("chain %d in epoch %s: ask the tail to hand back its lease", c.HandBack.Chain, c.HandBack.Expect)
	}
	return "nothing"
}

// String describes the new state of the store in the terms of `catena status`: absent without an
// I/O error, failed with one.
func (s *SetStoreState) String() string {
	what := "is live again"
	if s.State == chain.StoreFailed {
		what = "is absent"
		if s.Broken {
			what = "has failed"
		}
	}
	return because(fmt.Sprintf("store %s %s", s.ID, what), s.Reason)
}

// String describes the change of the chain.
func (c *ChangeChain) String() string {
	names := make([]string, len(c.Replicas))
	for i, r := range c.Replicas {
		names[i] = r.String()
	}
	who := strings.Join(names, ", ")
	var what string
	switch c.Kind {
	case ChangeRemove:
		what = "remove " + who
	case ChangeJoin:
		what = "fill " + who
	case ChangeDrop:
		what = "stop filling " + who
	case ChangePromote:
		what = "promote " + who
	case ChangeSettle:
		what = "mark " + who + " as settled"
	case ChangeRestart:
		what = "restart with " + who
	case ChangeForce:
		what = "FORCE a restart with " + who + ", which may lack acknowledged writes"
	case ChangeRebuild:
		what = "decode its shards on " + who
	case ChangeRotate:
		what = "move " + who + " from tail to head"
	case ChangeDamage:
		what = map[bool]string{true: "mark " + who + " as damaged", false: "mark " + who + " as intact"}[c.Damaged]
	case ChangeNarrow:
		what = "serve reads from " + who + " alone"
	case ChangeResize:
		what = fmt.Sprintf("set factor %d and min_ack %d", c.Factor, c.MinAck)
	}
	return because(fmt.Sprintf("chain %d after epoch %s: %s", c.Chain, c.Expect, what), c.Reason)
}

func because(what, why string) string {
	if why == "" {
		return what
	}
	return what + " (" + why + ")"
}

// Describe returns a plan as text, with one line for each command.
func Describe(cmds []Command) string {
	if len(cmds) == 0 {
		return "nothing to change\n"
	}
	var b strings.Builder
	for _, c := range cmds {
		b.WriteString(c.String())
		b.WriteByte('\n')
	}
	return b.String()
}
