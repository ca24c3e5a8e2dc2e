package raftlog

import (
	"context"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/hashicorp/raft"
)

// The library bounds neither a snapshot nor a batch of entries by bytes, so large ones travel in several requests.
const (
	// maxAppend is the size of the entries in one request, unless a single entry is larger.
	maxAppend = 512 << 10
	// maxPiece is the part of a snapshot in one request. Its base64 just fits in 16 MiB, because older releases take only a single piece.
	maxPiece = 12<<20 - 16<<10
)

// forwardEntries sends a batch as consecutive smaller ones, until the follower refuses one.
func (t *Transport) forwardEntries(ctx context.Context, target raft.ServerAddress, rest raft.AppendEntriesRequest) (any, error) {
	for {
		part, size := rest, 0
		for i, e := range rest.Entries {
			if size += len(e.Data); size > maxAppend && i > 0 {
				// The follower may have diverged entries after this part, and must not commit them.
				part.Entries, part.LeaderCommitIndex = rest.Entries[:i], min(rest.LeaderCommitIndex, e.Index-1)
				break
			}
		}
		var response raft.AppendEntriesResponse
		err := t.exchange(ctx, request{To: target, Append: &part}, &response)
		n := len(part.Entries)
		if err != nil || !response.Success || n == len(rest.Entries) {
			return &response, err
		}
		rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = part.Entries[n-1].Index, part.Entries[n-1].Term, rest.Entries[n:]
	}
}

// piece is a part of a snapshot that does not fit in one request. Older releases refuse it as an unknown request.
type piece struct {
	Of *raft.InstallSnapshotRequest `json:"of"`
	// Sum is the CRC32 of the whole snapshot.
	Sum    uint32 `json:"sum"`
	Offset int    `json:"offset"`
}

// forwardPieces sends a large snapshot. Only the last piece gets the library's response.
func (t *Transport) forwardPieces(ctx context.Context, whole request, response any) error {
	p := piece{Of: whole.Snapshot, Sum: crc32.ChecksumIEEE(whole.Data)}
	for ; p.Offset < len(whole.Data); p.Offset += maxPiece {
		data := whole.Data[p.Offset:min(p.Offset+maxPiece, len(whole.Data))]
		if err := t.exchange(ctx, request{To: whole.To, Piece: &p, Data: data}, response); err != nil {
			return err
		}
	}
	return nil
}

// assembly collects the pieces of one snapshot. A first piece replaces an unfinished snapshot.
type assembly struct {
	mu   sync.Mutex
	sum  uint32
	data []byte
}

// add returns the snapshot once it is complete, and nil before that.
func (a *assembly) add(p *piece, data []byte) (whole []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p.Of.Size > maxFile {
		return nil, fmt.Errorf("raftlog: snapshot of %d bytes, limit %d", p.Of.Size, maxFile)
	}
	if p.Offset == 0 {
		a.sum, a.data = p.Sum, nil
	}
	if p.Sum != a.sum || p.Offset != len(a.data) {
		return nil, fmt.Errorf("raftlog: piece at offset %d does not continue the snapshot", p.Offset)
	}
	if a.data = append(a.data, data...); int64(len(a.data)) < p.Of.Size {
		return nil, nil
	}
	if whole, a.data = a.data, nil; crc32.ChecksumIEEE(whole) != p.Sum {
		return nil, fmt.Errorf("raftlog: snapshot at index %d: bad checksum", p.Of.LastLogIndex)
	}
	return whole, nil
}
