package client

import (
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
