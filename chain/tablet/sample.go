package tablet

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"catena/chain"
)

// Sample is a sample of the owner keys of a tablet, from which the key of a split is chosen. Each key stands for the same
// number of bytes or requests.
type Sample [][]byte

// Middle returns a short key that divides the sample as evenly as possible. It returns nil unless that key Divides the
// sample, for example if most of it is a single key. It sorts the sample.
func (s Sample) Middle() []byte {
	slices.SortFunc(s, bytes.Compare)
	for distance := range len(s) / 2 {
		for _, i := range []int{len(s)/2 - distance, len(s)/2 + distance} {
			if !bytes.Equal(s[i-1], s[i]) && s.Divides(s[i]) {
				return separator(s[i-1], s[i])
			}
		}
	}
	return nil
}

// Divides reports whether each side of a key has more than a fifth of the sample. A less even split is not worth a tablet.
func (s Sample) Divides(key []byte) bool {
	below := 0
	for _, k := range s {
		if bytes.Compare(k, key) < 0 {
			below++
		}
	}
	return 5*min(below, len(s)-below) > len(s)
}

// separator returns the shortest prefix of b that is greater than a. Short keys keep the map small. The prefix is a valid
// owner key: it cuts neither the bucketID nor a character.
func separator(a, b []byte) []byte {
	n := len(chain.BucketID{})
	for n < len(b) && (bytes.Compare(b[:n], a) <= 0 || !utf8.RuneStart(b[n])) {
		n++
	}
	return bytes.Clone(b[:n])
}
