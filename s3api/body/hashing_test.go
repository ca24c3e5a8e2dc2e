package body

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A body must not keep others from being hashed while it waits for its client.
func TestHashingLimitIsNotHeldWhileReading(t *testing.T) {
	const chunk = 64 << 10
	long := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	for name, c := range map[string]struct {
		payload string
		body    []byte
		want    int
	}{
		"short":  {"UNSIGNED-PAYLOAD", long[:bytesWithoutTurn], 0},
		"long":   {"UNSIGNED-PAYLOAD", long, len(long) / bytesPerTurn},
		"signed": {signedChunks, long, 2 * len(long) / bytesPerTurn}, // for the signature and for the other digests
	} {
		p, wire := newPut(t, c.payload, len(c.body)), c.body
		if c.payload == signedChunks {
			p = newPut(t, c.payload, 0, decoded(len(c.body)))
			var chunks [][]byte
			for b := range slices.Chunk(c.body, chunk) {
				chunks = append(chunks, b)
			}
			wire = frame(p.signer, chunks, "", false)
		}
		spec, err := SpecOf(p.head, p.result, limits)
		require.NoError(t, err)
		held, acquired := 0, 0
		r := New(readerFunc(func(b []byte) (int, error) {
			require.Zero(t, held, name)
			if len(wire) == 0 {
				return 0, io.EOF
			}
			n := copy(b, wire)
			wire = wire[n:]
			return n, nil
		}), spec)
		r.LimitHashing(func() func() {
			held++
			acquired++
			return func() { held-- }
		})
		_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, make([]byte, chunk))
		require.NoError(t, err, name)
		_, err = r.Finish()
		require.NoError(t, err, name)
		require.Zero(t, held, name)
		require.Equal(t, c.want, acquired, "%s: short reads share a turn", name)
	}
}

// Chunks of any size are accepted. Their framing costs time, so they take more turns than their data would.
func TestShortChunksTakeTurns(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789"), 200)
	p := newPut(t, signedChunks, 0, decoded(len(data)))
	spec, err := SpecOf(p.head, p.result, limits)
	require.NoError(t, err)
	r, turns := New(bytes.NewReader(frame(p.signer, slices.Collect(slices.Chunk(data, 1)), "", false)), spec), 0
	r.LimitHashing(func() func() { turns++; return func() {} })
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	_, err = r.Finish()
	require.NoError(t, err)
	require.Equal(t, data, got)
	require.GreaterOrEqual(t, turns, len(data)*maxChunkLine/bytesPerTurn)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }
