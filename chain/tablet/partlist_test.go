package tablet

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPartListHasThePartsOfTheManifest(t *testing.T) {
	m := sampleManifest()
	b := encManifest(&m)
	list, err := decPartList(b)
	require.NoError(t, err)
	require.Equal(t, m.Parts, slices.Collect(list.All()))
	require.Equal(t, m.Parts, slices.Collect(list.All()), "an iterator does not change the list")
	first, ok := list.Next()
	require.True(t, ok)
	require.Equal(t, m.Parts[0], first)
	require.Equal(t, m.Parts[1:], slices.Collect(list.All()))
}

// manyParts returns the manifest row of 300 parts. Part n has n bytes.
func manyParts() []byte {
	m := Manifest{}
	for n := range 300 {
		m.Parts = append(m.Parts, PartSize{Number: uint32(n + 1), Size: int64(n + 1), Sum: []byte("sum")})
	}
	return encManifest(&m)
}

func TestMalformedPartEndsTheList(t *testing.T) {
	b := manyParts()
	for n := 3; n <= len(b); n++ {
		list, err := decPartList(b[:n])
		if err != nil {
			continue // the first group is cut
		}
		require.Equal(t, n == len(b), list.Check(&Object{Parts: 300, Size: 300 * 301 / 2}) == nil, "the first %d bytes", n)
		want := uint32(1)
		for p := range list.All() {
			require.Equal(t, want, p.Number, "the first %d bytes", n)
			want++
		}
	}
	clear(b[15:40]) // in the first part
	list, err := decPartList(b)
	require.NoError(t, err)
	for range 2 {
		_, ok := list.Next()
		require.False(t, ok, "a later part would seem to be the first one")
	}
}

func TestAWindowBeginsAtThePartWithTheOffset(t *testing.T) {
	const total = 300 * 301 / 2
	for _, b := range [][]byte{manyParts(), WithoutGroups(manyParts())} {
		start := int64(0)
		for n := int64(1); n <= 300; n++ {
			for _, off := range []int64{start, start + n - 1} {
				w, err := partsFrom(off, 16)(b)
				require.NoError(t, err)
				require.Equal(t, []int64{start, total}, []int64{w.start, w.total})
				require.Len(t, w.parts, int(min(16, 301-n)))
				for i, p := range w.parts {
					require.EqualValues(t, n+int64(i), p.Number)
				}
			}
			start += n
		}
		w, err := partsFrom(total, 16)(b)
		require.NoError(t, err)
		require.Empty(t, w.parts)
	}
}

// A request for the last byte of an object with 10,000 parts must not decode all of them.
func TestAWindowDecodesFewParts(t *testing.T) {
	b := manyParts()
	clear(b[15:40]) // in the first part, so decoding it fails
	w, err := partsFrom(299*300/2, 16)(b)
	require.NoError(t, err)
	require.EqualValues(t, 300, w.parts[0].Number)
}
