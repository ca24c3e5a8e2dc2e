package md5x8

import (
	"crypto/md5"
	"hash"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriteAgreesWithCryptoMD5(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	var got, want []hash.Hash
	for range Lanes {
		got, want = append(got, md5.New()), append(want, md5.New())
	}
	for range 2000 {
		lanes, size := random.IntN(Lanes+1), random.IntN(1<<random.IntN(14))
		data := make([][]byte, lanes)
		for i := range data {
			data[i] = make([]byte, size+random.IntN(2)*random.IntN(200))
			_, _ = source.Read(data[i])
			want[i].Write(data[i])
		}
		Write(got[:lanes], data)
		for i := range data {
			require.Equal(t, want[i].Sum(nil), got[i].Sum(nil), "lane %d of %d", i, lanes)
		}
	}
}

// If this fails with a new release of Go, the digests are still right, but they take several times as long.
func TestStateEncodingIsKnown(t *testing.T) {
	var s state
	require.True(t, s.load(md5.New()))
}

func BenchmarkWrite(b *testing.B) {
	const size = 256 << 10
	var hashes []hash.Hash
	var data [][]byte
	for range Lanes {
		hashes, data = append(hashes, md5.New()), append(data, make([]byte, size))
	}
	b.SetBytes(Lanes * size)
	for b.Loop() {
		Write(hashes, data)
	}
}
