package erasure

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func randomShards(t *testing.T, code chain.Code) [][]byte {
	chunk := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(chunk)
	shards, err := Encode(code, chunk, dirty)
	require.NoError(t, err)
	return shards
}

func signaturesOf(shards [][]byte) (all [][]byte) {
	for _, shard := range shards {
		all = append(all, Signature(shard))
	}
	return all
}

func TestSignaturesRevealAWrongShard(t *testing.T) {
	code := chain.DefaultCode
	require.Empty(t, Suspects(code, signaturesOf(randomShards(t, code))))
	for name, alter := range map[string]func([]byte){
		"one bit":         func(b []byte) { b[len(b)-1] ^= 1 },
		"a repeated flip": func(b []byte) { b[7] ^= 1; b[7+4096] ^= 1 },
		"swapped pages":   func(b []byte) { copy(b, slices.Concat(b[4096:8192], b[:4096])) },
	} {
		for wrong := range code.Width() {
			shards := randomShards(t, code)
			alter(shards[wrong])
			signatures := signaturesOf(shards)
			require.Equal(t, []int{wrong}, Suspects(code, signatures), name)
			signatures[(wrong+1)%6] = nil
			require.Len(t, Suspects(code, signatures), 5, "one spare shard cannot tell which is wrong")
			signatures[(wrong+2)%6] = nil
			require.Empty(t, Suspects(code, signatures))
		}
	}
}

func TestSignatureNeverChanges(t *testing.T) {
	require.EqualValues(t, 0x48073ac, crc32.ChecksumIEEE(Signature(randomShards(t, chain.DefaultCode)[0])))
}

func TestShortSignaturesShowARepeatedError(t *testing.T) {
	code := chain.Code{K: 2, M: 2}
	shards, err := Encode(code, bytes.Repeat([]byte("content"), 2000), func(size int) []byte { return make([]byte, size) })
	require.NoError(t, err)
	short := make([][]byte, len(shards))
	for i, shard := range shards {
		short[i] = Shorten(Signature(shard))
	}
	require.True(t, Agree(code, short))
	for eighths := 1; eighths < 256; eighths++ {
		wrong := Signature(shards[1])
		for i := range 8 {
			wrong[i*signatureSize/8] ^= byte(eighths >> i & 1)
		}
		short[1] = Shorten(wrong)
		require.False(t, Agree(code, short))
	}
}
