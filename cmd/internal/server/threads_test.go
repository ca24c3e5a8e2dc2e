package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestOnlySmallMachinesGetSpareThreads(t *testing.T) {
	require.Equal(t, minProcs, maxProcsFor(chain.AllRoles, 2, 2, ""))
	require.Equal(t, 16, maxProcsFor(chain.AllRoles, 16, 16, ""))
	require.Equal(t, 2, maxProcsFor(chain.AllRoles, 2, 2, "2"))
	require.Equal(t, 2, maxProcsFor(chain.AllRoles, 2, 16, ""), "a container with a CPU limit")
}

func TestOnlyGatewaysGetSpareThreads(t *testing.T) {
	require.Equal(t, minProcs, maxProcsFor(chain.RoleGateway, 2, 2, ""))
	require.Equal(t, 2, maxProcsFor(chain.RoleMaster|chain.RoleStore, 2, 2, ""))
}
