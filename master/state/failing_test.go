package state

import (
	"testing"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

func TestAutomaticDrainKeepsHostTolerance(t *testing.T) {
	longtest.Skip(t)
	for name, tt := range map[string]struct {
		hosts     string // a letter for each disk; the third disk is failing
		lastRoles chain.Roles
		drains    int
	}{
		"only disk of a host":      {"abcaa", chain.AllRoles, 0},
		"second disk on the host":  {"abcc", chain.AllRoles, 1},
		"fourth host":              {"abcd", chain.AllRoles, 1},
		"fourth host cannot vote":  {"abcad", chain.RoleStore, 0},
		"third host has no master": {"abca", chain.RoleStore, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var disks []disk
			for _, host := range tt.hosts {
				disks = append(disks, disksOn(string(host), 1)...)
			}
			s := growing(t, disks...)
			s.run()
			s.withNodes()
			s.st.Nodes[len(s.st.Nodes)-1].Roles = tt.lastRoles
			s.set(3, Health{Alive: true, Incarnation: 1, Failing: true})
			require.Len(t, DrainFailing(s.st, s.observed(nil)), tt.drains)
		})
	}
}
