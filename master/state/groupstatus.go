package state

import (
	"fmt"

	"catena/chain"
)

// This file tells operators what a code needs, and how many losses its groups survive.

// CodingChange describes what a SetCoding does.
type CodingChange struct {
	From, To chain.Coding
	// Code is the code of the command, and NewGroups the number of groups that it gets.
	Code      chain.Code
	NewGroups int
	// NewFactor is the factor that the order sets first, or 0.
	NewFactor uint8 `json:",omitempty"`
	// TabletFactor is the factor of the tablets afterwards. Grow counts those that need more members.
	TabletFactor uint8
	Grow         int
	// Voters is VotersForCoding afterwards, and Seats is VotingSeats.
	Voters, Seats int
	// Crowded has the domains that would hold too many positions of the new groups.
	Crowded []CrowdedDomain
	// After is as in Forecast. It assumes that the objects are converted only if the order says so.
	After *LayoutForecast `json:",omitempty"`
}

// Weakening describes the loss of parity in the cluster's code. It is empty if there is none.
func (c CodingChange) Weakening() string {
	if c.To.Code.M >= c.From.Code.M {
		return ""
	}
	return fmt.Sprintf("the code %s is weaker than the cluster's %s: new coded files survive the loss of only %d of their shards instead of %d",
		c.To.Code, c.From.Code, c.To.Code.M, c.From.Code.M)
}

// PreviewCoding returns what a command would do, or why the log would refuse it. It changes nothing.
func PreviewCoding(st *State, obs Observed, c SetCoding) (CodingChange, error) {
	after := st.Clone()
	if err := after.setCoding(&c); err != nil {
		return CodingChange{}, err
	}
	out := CodingChange{
		From: st.Coding, To: after.Coding, Code: c.Code, TabletFactor: after.FactorOf(chain.KindIndex),
		Voters: after.VotersForCoding(), Seats: after.VotingSeats(),
	}
	out.After = newTrial(st, after, obs, c.Converts).forecast()
	if out.TabletFactor > st.FactorOf(chain.KindIndex) {
		out.Grow = len(st.Tablets)
	}
	if st.Coding.Has(c.Code) {
		return out, nil
	}
	p, groups := newPlanner(after, obs), []placedGroup{}
	stores := p.cluster.storesWhere((*storeView).Stays)
	out.NewGroups = groupsFor(st.Feature, c.Code, len(stores))
	for _, members := range p.cluster.placeGroups(stores, c.Code, after.spreadLimitOf(c.Code), out.NewGroups) {
		groups = append(groups, placedGroup{c.Code, members})
	}
	out.Crowded = st.spread().crowdedBy(groups)
	return out, nil
}

// CrowdedDomain is a failure domain with more than M positions of a group. Its loss makes the group unreadable.
type CrowdedDomain struct {
	// Level is zone, rack, host or disk.
	Level, Name string
	Code        chain.Code
	// Positions is the largest number of positions of one group in the domain.
	Positions int
	// Groups counts the groups with too many positions in any domain of the level.
	Groups int
}

// IsHost reports whether the domain is a host.
func (d CrowdedDomain) IsHost() bool { return d.Level == domainLevels[hostLevel] }

// String describes the domain and the risk for operators.
func (d CrowdedDomain) String() string {
	return fmt.Sprintf("%s %q holds %d shards of some files, but %s survives the loss of only %d", d.Level, d.Name, d.Positions, d.Code, d.Code.M)
}

// domainLevels names the levels of a store's Domain.
var domainLevels = [4]string{"zone", "rack", "host", "disk"}

// placedGroup has the store of each position of a group.
type placedGroup struct {
	code   chain.Code
	stores []chain.StoreID
}

// CrowdedDomains returns the worst CrowdedDomain of each level that has one.
func (st *State) CrowdedDomains() []CrowdedDomain {
	var groups []placedGroup
	for _, positions := range st.chains().allGroups(st.Coding.Codes) {
		g := placedGroup{code: positions[0].Config.Shard.Code}
		for _, c := range positions {
			g.stores = append(g.stores, c.Config.Head().Store)
		}
		groups = append(groups, g)
	}
	return st.indexed().spread().crowdedBy(groups)
}

// GroupStatus describes the health of a coding group. A position is complete unless it is Down or Rebuilding.
type GroupStatus struct {
	ID   chain.ChainID
	Code chain.Code
	// Down has the positions whose member cannot serve, and Rebuilding those whose member is decoding its shards.
	Down, Rebuilding []chain.ChainID `json:",omitempty"`
}

// IsComplete reports whether all positions are complete.
func (g GroupStatus) IsComplete() bool { return len(g.Down)+len(g.Rebuilding) == 0 }

// Margin returns how many more positions the group can lose. It is negative if the group cannot be read.
func (g GroupStatus) Margin() int { return int(g.Code.M) - len(g.Down) - len(g.Rebuilding) }

// GroupStatus returns the health of all groups.
func (st *State) GroupStatus(by Confirm) (out []GroupStatus) {
	for _, positions := range st.chains().allGroups(st.Coding.Codes) {
		g := GroupStatus{ID: positions[0].Config.Chain, Code: positions[0].Config.Shard.Code}
		for _, c := range positions {
			if c.Down(by) {
				g.Down = append(g.Down, c.Config.Chain)
			} else if c.IsRebuilding() {
				g.Rebuilding = append(g.Rebuilding, c.Config.Chain)
			}
		}
		out = append(out, g)
	}
	return out
}
