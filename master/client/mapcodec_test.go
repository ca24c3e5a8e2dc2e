package client

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestEachMapIsConvertedOnce(t *testing.T) {
	var sender, receiver mapCodec
	for version := range uint64(2) {
		m := &chain.Map{Version: version + 1}
		first, err := sender.encode(m)
		require.NoError(t, err)
		got, err := receiver.decode(first)
		require.NoError(t, err)
		require.Equal(t, m, got)

		none, err := sender.encode(nil)
		require.NoError(t, err)
		nothing, err := receiver.decode(none)
		require.NoError(t, err)
		require.Nil(t, nothing)
		_, err = receiver.decode(first[1:])
		require.Error(t, err)

		second, _ := sender.encode(m)
		require.Same(t, &first[0], &second[0])
		again, _ := receiver.decode([]byte(string(second)))
		require.Same(t, got, again)
	}
}

// encodedMap returns a map whose chains have epoch 1, except for the first one, and its JSON.
func encodedMap(t testing.TB, chains int, firstEpoch uint64) (*chain.Map, []byte) {
	m := &chain.Map{Version: firstEpoch, Chains: map[chain.ChainID]chain.Config{}}
	for i := range chains {
		members := []chain.ReplicaID{{Store: chain.StoreID{1}, Incarnation: 1}, {Store: chain.StoreID{2}, Incarnation: 2}, {Store: chain.StoreID{3}, Incarnation: 3}}
		cfg := chain.Config{Chain: chain.ChainID(i + 1), Kind: chain.KindData, Epoch: chain.Epoch{N: 1}, Serving: members, Settled: members, Recoverable: members}
		if i == 0 {
			cfg.Epoch.N = firstEpoch
		}
		m.Chains[cfg.Chain] = cfg
	}
	b, err := json.Marshal(m)
	require.NoError(t, err)
	return m, b
}

func TestOnlyChangedChainsAreDecoded(t *testing.T) {
	var c mapCodec
	decode := func(chains int, epoch uint64) *chain.Map {
		want, b := encodedMap(t, chains, epoch)
		got, err := c.decode(b)
		require.NoError(t, err)
		require.Equal(t, want, got)
		return got
	}
	first := decode(3, 1)
	_, b := encodedMap(t, 3, 2)
	_, err := c.decode(bytes.Replace(b, []byte(`"chain":3`), []byte(`"chain":[]`), 1))
	require.ErrorContains(t, err, "chain 3: ")

	second := decode(4, 2)
	require.Same(t, &first.Chains[2].Serving[0], &second.Chains[2].Serving[0])
	require.EqualValues(t, 1, first.Chains[1].Epoch.N)
	decode(2, 3)
}

func BenchmarkDecodeMap(b *testing.B) {
	_, odd := encodedMap(b, 100, 1)
	_, even := encodedMap(b, 100, 2)
	b.Run("whole", func(b *testing.B) {
		for b.Loop() {
			require.NoError(b, json.Unmarshal(odd, new(chain.Map)))
		}
	})
	b.Run("changes", func(b *testing.B) {
		var c mapCodec
		for b.Loop() {
			odd, even = even, odd
			_, err := c.decode(odd)
			require.NoError(b, err)
		}
	})
}
