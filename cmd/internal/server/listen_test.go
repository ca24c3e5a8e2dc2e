package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/harness"
)

func TestCheckAddressesKeepsNoListener(t *testing.T) {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	c := config.Config{Roles: chain.AllRoles, S3: []string{addr}, Admin: "127.0.0.1:0"}
	require.NoError(t, checkAddresses(c))
	require.NoError(t, checkAddresses(c))
	c.Admin = addr
	require.ErrorContains(t, checkAddresses(c), addr, "one address for two listeners")
}
