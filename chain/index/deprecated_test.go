package index

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestDeprecatedConfigCodec(t *testing.T) {
	want := chain.Config{Chain: 7, Kind: chain.KindIndex, Epoch: chain.Epoch{Recovery: 1}, Serving: []chain.ReplicaID{{Incarnation: 3}}, Factor: 3, MinAck: 2}
	b := MarshalConfig(want)
	got, err := UnmarshalConfig(b)
	require.NoError(t, err)
	require.Equal(t, want, got)
	_, err = UnmarshalConfig(b[:len(b)-1])
	require.Error(t, err)
}
