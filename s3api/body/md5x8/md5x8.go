package md5x8

import (
	"crypto/md5"
	"encoding"
	"encoding/binary"
	"hash"
)

// Lanes is the maximum number of hashes per Write.
const Lanes = 8

// Write writes data[i] to hashes[i], for each i. The hashes must come from md5.New. Bytes beyond the shortest slice
// use scalar code.
func Write(hashes []hash.Hash, data [][]byte) {
	var rest [Lanes][]byte
	copy(rest[:len(hashes)], data)
	if hasVectors && len(hashes) > 1 {
		writeBlocks(hashes, &rest)
	}
	for i, h := range hashes {
		h.Write(rest[i])
	}
}

// writeBlocks hashes the same number of whole blocks from each slice, and removes them from it.
func writeBlocks(hashes []hash.Hash, data *[Lanes][]byte) {
	var states [Lanes]state
	n := len(data[0])
	for i, h := range hashes {
		if !states[i].load(h) {
			return
		}
		if missing := int(-states[i].length() % md5.BlockSize); missing > 0 {
			missing = min(missing, len(data[i]))
			h.Write(data[i][:missing])
			data[i] = data[i][missing:]
			states[i].load(h)
		}
		n = min(n, len(data[i])/md5.BlockSize*md5.BlockSize)
	}
	if n == 0 {
		return
	}
	var words [4][Lanes]uint32
	var starts [Lanes]*byte
	for lane := range Lanes {
		i := lane % len(hashes) // spare lanes repeat the work of others
		starts[lane] = &data[i][0]
		for w := range words {
			words[w][lane] = binary.BigEndian.Uint32(states[i].word(w))
		}
	}
	blocks(&words, &starts, n)
	for i, h := range hashes {
		for w := range words {
			binary.BigEndian.PutUint32(states[i].word(w), words[w][i])
		}
		states[i].setLength(states[i].length() + uint64(n))
		states[i].store(h)
		data[i] = data[i][n:]
	}
}

// state is a hash of crypto/md5 in its binary encoding: stateMagic, four words, an incomplete block, and the length.
type state [lengthAt + 8]byte

const (
	stateMagic = "md5\x01"
	lengthAt   = len(stateMagic) + md5.Size + md5.BlockSize
)

// load copies the state of h. It reports whether the encoding is the expected one.
func (s *state) load(h hash.Hash) bool {
	b, err := h.(encoding.BinaryAppender).AppendBinary(s[:0])
	return err == nil && len(b) == len(s) && string(b[:len(stateMagic)]) == stateMagic
}

func (s *state) store(h hash.Hash) {
	_ = h.(encoding.BinaryUnmarshaler).UnmarshalBinary(s[:]) // checks only what load has checked
}

func (s *state) word(i int) []byte  { return s[len(stateMagic)+4*i:] }
func (s *state) length() uint64     { return binary.BigEndian.Uint64(s[lengthAt:]) }
func (s *state) setLength(n uint64) { binary.BigEndian.PutUint64(s[lengthAt:], n) }
