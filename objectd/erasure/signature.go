package erasure

import (
	"bytes"
	"slices"

	"github.com/klauspost/reedsolomon"

	"catena/chain"
)

// signatureSize is the size of a signature, and of the slices of a shard that it adds up.
const signatureSize = 256

// Signature returns a short summary of a shard, so that parity can be checked without sending shards. It is linear in the field
// of the code: the signatures of a chunk's shards are shards of the same code. Nodes compare their results, so it must never change.
//
// Each slice has a pseudorandom weight, so that swapped or repeated errors rarely cancel each other. An error in one slice always shows.
func Signature(shard []byte) []byte {
	var field reedsolomon.LowLevel
	sum, state := make([]byte, signatureSize), uint32(0)
	for slice := range slices.Chunk(shard, signatureSize) {
		state = state*1664525 + 1013904223
		field.GalMulSliceXor(byte(1+(state>>8)%255), slice, sum)
	}
	return sum
}

// Shorten returns an eighth of a signature. It is linear too. No sum of its factors is zero, so a repeated error does not cancel.
func Shorten(signature []byte) []byte {
	var field reedsolomon.LowLevel
	sum, factor := make([]byte, signatureSize/8), byte(1)
	for slice := range slices.Chunk(signature, len(sum)) {
		field.GalMulSliceXor(factor, slice, sum)
		factor <<= 1
	}
	return sum
}

// Agree reports whether the shards or signatures of a chunk satisfy its code. It ignores nil entries, and any K shards agree.
func Agree(code chain.Code, shards [][]byte) bool {
	base, have := make([][]byte, len(shards)), 0
	for number, shard := range shards {
		switch {
		case shard == nil:
		case have < int(code.K):
			base[number] = shard
			have++
		default:
			want := make([]byte, len(shard))
			if Decode(code, base, number, want) != nil || !bytes.Equal(want, shard) {
				return false
			}
		}
	}
	return true
}

// Suspects returns the numbers of the shards that may be wrong, or nil if all agree. If omitting one shard leaves more than K
// that agree, it returns only that shard.
func Suspects(code chain.Code, shards [][]byte) (numbers []int) {
	if Agree(code, shards) {
		return nil
	}
	for number, shard := range shards {
		if shard != nil {
			numbers = append(numbers, number)
		}
	}
	for _, number := range numbers {
		others := slices.Clone(shards)
		if others[number] = nil; len(numbers) > int(code.K)+1 && Agree(code, others) {
			return []int{number}
		}
	}
	return numbers
}
