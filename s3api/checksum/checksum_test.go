package checksum

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

func sum(a Algorithm, b []byte) []byte {
	h := NewHasher(a)
	h.Write(b)
	return h.Value().Sum
}

// TestKnownValues checks the checksum of "123456789" for each algorithm. The values are from the
// CRC catalogue, OpenSSL and the reference implementation of xxHash, in base64.
func TestKnownValues(t *testing.T) {
	for a, want := range map[Algorithm]string{
		CRC32: "y/Q5Jg==", CRC32C: "4waSgw==", CRC64NVME: "rosUhgp5mIg=",
		SHA1: "98O8HYCOBHMq32eZZczDTKeuNEE=", SHA256: "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU=",
		SHA512: "2eZ2LdHI6vbWGzxhkvxAjU1tXxF20MKRabwk5xw/J0rSf81YEbMT1oH35V7ALXPUmclUVba1u1A6z1dPuo/+hQ==", MD5: "JfnnlDI7RTiF9RgfG2JNCw==",
		XXHASH64: "jLhB20DmroM=", XXHASH3: "ctyxi2ehff8=", XXHASH128: "MxGUd+3l3NXpcWQnaB1YYA==",
	} {
		v := Value{Algorithm: a, Type: FullObject, Sum: sum(a, []byte("123456789"))}
		require.Equal(t, want, v.Text(), a.String())
		back, err := Parse(a, want)
		require.NoError(t, err)
		require.Equal(t, v, back)
	}
}

// TestXXHashOfOtherLengths checks an empty and a long input, because XXH3 has separate code for them. The values are from
// libxxhash 0.8.1.
func TestXXHashOfOtherLengths(t *testing.T) {
	for a, want := range map[Algorithm]struct{ empty, long string }{
		XXHASH64:  {"70bbN1HY6Zk=", "5o15ZtneY4o="},
		XXHASH3:   {"LQaABTjTlMI=", "z/aVEnagq4I="},
		XXHASH128: {"maoG0wFHmNhgAcMkRo1Jfw==", "OeOmFgu6z+/P9pUSdqCrgg=="},
	} {
		for _, piece := range []int{1, 64, 1000, 1024, 1 << 20} {
			h := NewHasher(a)
			require.Equal(t, want.empty, h.Value().Text(), a.String())
			for p := range slices.Chunk(bytes.Repeat([]byte("123456789"), 11111), piece) {
				h.Write(p)
			}
			require.Equal(t, want.long, h.Value().Text(), "%s in pieces of %d bytes", a, piece)
		}
	}
}

func TestDefinitions(t *testing.T) {
	require.Len(t, All(), len(definitions)-1)
	for i, a := range All() {
		require.EqualValues(t, i+1, a, "the numbers are stored")
		require.Equal(t, "x-amz-checksum-"+strings.ToLower(a.String()), a.Header())
		require.Len(t, sum(a, nil), a.Size())
	}
	for _, a := range []Algorithm{None, XXHASH128 + 1, 255} {
		require.False(t, a.Valid())
		require.Empty(t, a.String()+a.Header())
	}
}

func TestCombineIsTheSumOfTheWhole(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		data := make([]byte, rnd.IntN(5000))
		for i := range data {
			data[i] = byte(rnd.Uint32())
		}
		for _, a := range []Algorithm{CRC32, CRC32C, CRC64NVME} {
			var parts []Part
			for rest := data; ; {
				n := rnd.IntN(len(rest) + 1)
				parts = append(parts, Part{sum(a, rest[:n]), int64(n)})
				if rest = rest[n:]; len(rest) == 0 {
					break
				}
			}
			v, err := OfParts(a, FullObject, parts)
			require.NoError(t, err)
			require.Equal(t, sum(a, data), v.Sum, "%s of %d parts", a, len(parts))
			require.Equal(t, v.Base64(), v.Text())
		}
	}
}

func TestCombineOfALongSecondHalf(t *testing.T) {
	data := bytes.Repeat([]byte("catena"), 500_000)
	for _, a := range []Algorithm{CRC32, CRC32C, CRC64NVME} {
		require.Equal(t, sum(a, data), Combine(a, sum(a, data[:7]), sum(a, data[7:]), int64(len(data)-7)))
		require.Equal(t, sum(a, data), Combine(a, sum(a, data), sum(a, nil), 0))
	}
}

// TestAsMinioGo compares checksums of multipart objects with those of minio-go.
func TestAsMinioGo(t *testing.T) {
	parts := [][]byte{bytes.Repeat([]byte("a"), 70_001), bytes.Repeat([]byte("b"), 333), []byte("c")}
	for a, m := range map[Algorithm]minio.ChecksumType{
		CRC32: minio.ChecksumCRC32, CRC32C: minio.ChecksumCRC32C, CRC64NVME: minio.ChecksumCRC64NVME,
		SHA1: minio.ChecksumSHA1, SHA256: minio.ChecksumSHA256, SHA512: minio.ChecksumSHA512, MD5: minio.ChecksumMD5,
		XXHASH64: minio.ChecksumXXHash64, XXHASH3: minio.ChecksumXXHash3, XXHASH128: minio.ChecksumXXHash128,
	} {
		var ours []Part
		var theirs []minio.ObjectPart
		for i, p := range parts {
			v := Value{Algorithm: a, Sum: sum(a, p)}
			ours = append(ours, Part{v.Sum, int64(len(p))})
			op := minio.ObjectPart{PartNumber: i + 1, Size: int64(len(p))}
			require.NoError(t, xml.Unmarshal(fmt.Appendf(nil, "<Part><Checksum%[1]s>%s</Checksum%[1]s></Part>", a, v.Base64()), &op))
			theirs = append(theirs, op)
		}
		if a != CRC64NVME {
			got, err := OfParts(a, Composite, ours)
			require.NoError(t, err)
			want, err := m.CompositeChecksum(theirs)
			require.NoError(t, err)
			require.Equal(t, want.Encoded(), got.Base64(), a.String())
			require.Equal(t, want.Encoded()+"-3", got.Text())
		}
		if a.CanCombine() {
			got, err := OfParts(a, FullObject, ours)
			require.NoError(t, err)
			want, err := m.FullObjectChecksum(theirs)
			require.NoError(t, err)
			require.Equal(t, want.Encoded(), got.Text(), a.String())
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		a Algorithm
		t Type
	}{{SHA1, FullObject}, {SHA256, FullObject}, {CRC64NVME, Composite}, {None, Composite}, {CRC32, Unset}} {
		_, err := OfParts(c.a, c.t, nil)
		require.Error(t, err, "%s %s", c.a, c.t)
	}
	_, err := OfParts(CRC32, FullObject, []Part{{[]byte{1}, 1}})
	require.Error(t, err)
	for _, bad := range []string{"", "AAAA", "AAAAAA==-1", "AAAAAA==\n", "AAAAAB==", "????????"} {
		_, err := Parse(CRC32, bad)
		require.Error(t, err, bad)
	}
	v, err := ParseText(CRC32, "AAAAAA==-12")
	require.NoError(t, err)
	require.Equal(t, Value{CRC32, Composite, []byte{0, 0, 0, 0}, 12}, v)
	require.Equal(t, "AAAAAA==-12", v.Text())
	for _, bad := range []string{"AAAAAA==-", "AAAAAA==-0", "AAAAAA==-01", "AAAAAA==-10001", "AAAA-1"} {
		_, err := ParseText(CRC32, bad)
		require.Error(t, err, bad)
	}
}

func TestNames(t *testing.T) {
	for _, a := range All() {
		got, ok := ParseAlgorithm(a.String())
		require.True(t, ok)
		require.Equal(t, a, got)
		got, ok = FromHeader(a.Header())
		require.True(t, ok)
		require.Equal(t, a, got)
		require.True(t, a.Allows(a.DefaultType()))
	}
	_, ok := ParseAlgorithm("")
	require.False(t, ok)
	_, ok = FromHeader("")
	require.False(t, ok)
}

// BenchmarkOfManyParts measures a cost of each request that completes an upload of 10,000 parts, or tries to.
// It takes about 10 ms. Combining the checksums naively takes seconds.
func BenchmarkOfManyParts(b *testing.B) {
	parts := make([]Part, 10_000)
	for i := range parts {
		parts[i] = Part{bytes.Repeat([]byte{0xab}, 8), 5<<20 + int64(i)}
	}
	for b.Loop() {
		_, err := OfParts(CRC64NVME, FullObject, parts)
		require.NoError(b, err)
	}
}

func TestParseTypeIgnoresCase(t *testing.T) {
	for text, want := range map[string]Type{"FULL_OBJECT": FullObject, "full_object": FullObject, "Composite": Composite, "full": Unset, "": Unset} {
		got, ok := ParseType(text)
		require.Equal(t, want, got, text)
		require.Equal(t, want != Unset, ok, text)
	}
}
