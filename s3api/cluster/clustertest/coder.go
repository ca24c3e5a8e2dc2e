package clustertest

import (
	"bytes"
	"context"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/cluster"
)

// Group is the id of the only coding group. It stores each chunk whole, in any code.
const Group chain.ChainID = 1000

var _ cluster.Coder = (*Memory)(nil)

// SetGroupDown sets whether the group lacks a position. It then still serves reads.
func (m *Memory) SetGroupDown(isDown bool) { m.groupDown.Store(isDown) }

// CanCode implements cluster.Coder.
func (m *Memory) CanCode(chain.Code) bool { return !m.groupDown.Load() }

// CanClone implements cluster.Coder.
func (m *Memory) CanClone(e tablet.Extent) bool { return e.Code.IsZero() || m.CanCode(e.Code) }

// UnreadableGroups implements cluster.Coder.
func (m *Memory) UnreadableGroups() []chain.ChainID { return nil }

// WriteCoded implements cluster.Coder. Its step is StepSeal.
func (m *Memory) WriteCoded(ctx context.Context, code chain.Code, h data.Header, p []byte, _ func(context.Context) func()) (tablet.Extent, error) {
	s := &m.chunks
	if err, _ := s.check(StepSeal, Group, h); err != nil {
		return tablet.Extent{}, err
	}
	if !m.CanCode(code) || ctx.Err() != nil {
		return tablet.Extent{}, &chain.Refusal{Kind: chain.RefusedBelowMinAck, Chain: Group}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.claim(h.ID)
	s.chunks[h.ID] = &storedChunk{chain: Group, header: h, bytes: bytes.Clone(p)}
	s.written += int64(len(p))
	return tablet.Extent{Chain: Group, Chunk: h.ID, Length: uint32(len(p)), Code: code, ShardSize: code.ShardSize(len(p))}, nil
}
