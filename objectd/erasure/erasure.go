package erasure

import (
	"fmt"
	"sync"

	"github.com/klauspost/reedsolomon"

	"catena/chain"
)

// encoders holds a reedsolomon.Encoder for each chain.Code. An encoder caches its inverted matrices.
var encoders sync.Map

func encoderOf(code chain.Code) (reedsolomon.Encoder, error) {
	if e, ok := encoders.Load(code); ok {
		return e.(reedsolomon.Encoder), nil
	}
	if err := code.Validate(); err != nil {
		return nil, err
	}
	// Chunks are coded in parallel already, so more goroutines would only add wake-ups.
	e, err := reedsolomon.New(int(code.K), int(code.M), reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		return nil, fmt.Errorf("code %s: %w", code, err)
	}
	encoders.Store(code, e)
	return e, nil
}

// Encode returns the shards of a chunk. Full data shards alias chunk. Encode calls alloc for the others.
func Encode(code chain.Code, chunk []byte, alloc func(size int) []byte) ([][]byte, error) {
	e, err := encoderOf(code)
	if err != nil {
		return nil, err
	}
	size := int(code.ShardSize(len(chunk)))
	shards := make([][]byte, code.Width())
	for i := range shards {
		if len(chunk) >= size {
			shards[i], chunk = chunk[:size:size], chunk[size:]
			continue
		}
		shards[i] = alloc(size)
		if i < int(code.K) {
			clear(shards[i][copy(shards[i], chunk):])
			chunk = nil
		}
	}
	return shards, e.Encode(shards)
}

// Decode restores a range of one shard into p. shards holds the same range of at least K others, and nil for the rest.
func Decode(code chain.Code, shards [][]byte, number int, p []byte) error {
	e, err := encoderOf(code)
	if err != nil {
		return err
	}
	all := append([][]byte(nil), shards...)
	all[number] = p[:0:len(p)]
	if number >= int(code.K) {
		err = e.Reconstruct(all) // parity needs all data shards
	} else {
		wanted := make([]bool, code.Width())
		wanted[number] = true
		err = e.ReconstructSome(all, wanted)
	}
	if err == nil && (len(all[number]) != len(p) || &all[number][0] != &p[0]) {
		err = reedsolomon.ErrShardSize
	}
	if err != nil {
		return fmt.Errorf("decode shard %d of code %s: %w", number, code, err)
	}
	return nil
}
