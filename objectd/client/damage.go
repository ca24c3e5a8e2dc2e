package client

import (
	"context"
	"errors"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// isDamage reports whether a replica has refused a read because of damage.
func isDamage(err error) bool {
	r, ok := errors.AsType[*chain.Refusal](err)
	return ok && r.Damaged
}

// errDamaged returns the error for data of which no member has an intact copy. S3 clients do not retry after RefusedDamaged, so
// it is RefusedDown, with Damaged set, while a store may be restarting with such a copy.
func (c *Client) errDamaged(on chain.ChainID, last error) error {
	kind := chain.RefusedDamaged
	if c.absences.changedRecently() {
		kind = chain.RefusedDown
	}
	return &chain.Refusal{Kind: kind, Chain: on, Detail: last.Error(), Damaged: kind == chain.RefusedDown}
}

// blockRest returns the number of bytes from an offset in a chunk to the end of its block.
func blockRest(off uint32) int { return data.BlockSize - int(off%data.BlockSize) }

// readBlocks reads a range one block at a time, because the copies may be damaged in different blocks.
func (c *Client) readBlocks(ctx context.Context, e tablet.Extent, size int, off uint32) ([]byte, error) {
	out := make([]byte, 0, size)
	for len(out) < size {
		at := off + uint32(len(out))
		b, err := c.Read(ctx, e, make([]byte, min(size-len(out), blockRest(e.Offset+at))), at)
		if err != nil {
			return nil, err
		}
		out = append(out, b...)
	}
	return out, nil
}
