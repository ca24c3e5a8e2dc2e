package network

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

func TestAdvertisedAddress(t *testing.T) {
	for want, c := range map[string]config.Config{
		"10.0.0.1:7":  {Listen: "10.0.0.1:0"},
		"[fd00::1]:7": {Listen: "fd00::1"},
		"[fd00::2]:7": {Listen: "[::]:7", Advertise: "fd00::2"},
		"h1:8":        {Listen: ":7", Advertise: "h1:8"},
	} {
		got, err := advertised(c, "7", nil)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestListenerOnAllAddressesDoesNotAdvertiseLoopback(t *testing.T) {
	got, err := advertised(config.Config{Listen: ":7"}, "7", []string{"127.0.0.1:9002"})
	if _, ok := interfaceAddress(); !ok {
		require.ErrorContains(t, err, "set --advertise")
		return
	}
	require.NoError(t, err)
	require.True(t, netip.MustParseAddrPort(got).Addr().IsGlobalUnicast(), got)
}
