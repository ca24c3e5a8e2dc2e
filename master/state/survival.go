package state

import (
	"maps"
	"slices"
)

// This file counts the losses that a placement survives.

// survival returns the losses that the index, the copies and the coded objects all survive where they are now.
func (m *model) survival() Survival {
	disks, hosts := len(m.spaces), len(m.spaces)
	for _, c := range m.st.Chains {
		if c.Config.Shard.Number != 0 || !m.holdsObjects(c) {
			continue
		}
		members, needed := m.workingDomains(c), max(int(c.Config.Shard.Code.K), 1)
		disks = min(disks, survivedLosses(members, diskLevel, needed))
		hosts = min(hosts, survivedLosses(members, hostLevel, needed))
	}
	voters := m.voterDomains()
	needed := len(voters)/2 + 1
	if m.obs.HasWitness {
		needed = 1
	}
	return Survival{
		Disks: disks, ServingDisks: min(disks, survivedLosses(voters, diskLevel, needed)),
		Host: hosts > 0, ServingHost: hosts > 0 && survivedLosses(voters, hostLevel, needed) > 0,
	}
}

// holdsObjects is false for the groups of a code that is not the default, while they are empty.
func (m *model) holdsObjects(c *Chain) bool {
	isUnused := c.isCoded() && c.Config.Shard.Code != m.st.LayoutSpec().Code && m.obs.Estimates[c.Config.Chain] == 0
	return !isUnused
}

// workingDomains returns the failure domain of each complete copy of a chain, or of each complete position of its group.
func (m *model) workingDomains(c *Chain) (domains [][4]string) {
	for _, position := range append(m.st.Siblings(c), c) {
		for _, r := range position.Config.Settled {
			if m.spaces[r.Store] != nil && !position.IsRebuilding() {
				domains = append(domains, m.st.Store(r.Store).Domain)
			}
		}
	}
	return domains
}

// survivedLosses returns how many domains of a level may be lost, whichever they are, while the needed number of members remains.
func survivedLosses(members [][4]string, level, needed int) (losses int) {
	counts := map[[4]string]int{}
	for _, d := range members {
		clear(d[level+1:])
		counts[d]++
	}
	left := len(members)
	for _, n := range slices.Backward(slices.Sorted(maps.Values(counts))) {
		if left -= n; left < needed {
			break
		}
		losses++
	}
	return losses
}

// voterDomains returns the failure domains of the voters, once the leader has spread them.
func (m *model) voterDomains() (voters [][4]string) {
	works := func(s *Store) bool { return s.Stays() && m.spaces[s.ID] != nil }
	voterDirs, wanted := m.st.voterDirs().domains(works, m.st.MayVote), voterSpread
	if needed := m.st.VotersForCoding(); m.st.VotingSeats() >= needed {
		wanted = max(wanted, needed)
	}
	for len(voters) < wanted && len(voterDirs) > 0 {
		var best cheapest[int]
		for i := range voterDirs {
			cost := 0
			for j := range voters {
				cost += Crowding(&voterDirs[i], &voters[j])
			}
			best.offer(i, cost)
		}
		voters = append(voters, voterDirs[best.value])
		voterDirs = slices.Delete(voterDirs, best.value, best.value+1)
	}
	return voters
}

// DisksSurvived returns the number of lost disks that the layout survives if each store has its own.
func (l LayoutSpec) DisksSurvived() int {
	if l.Code.IsZero() {
		return int(l.Factor) - 1
	}
	return int(min(l.Factor-1, l.Code.M))
}
