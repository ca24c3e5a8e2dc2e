package store

import (
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/space"
)

// scanChunks returns the counts of all sealed and quarantined chunks. It also passes the sealed ones to visit, unless that is nil.
func scanChunks(ctx context.Context, r pebble.Reader, counter *space.ExtentCounter, visit func(Key, *sealedChunk) error) (counts.Table, error) {
	table := counts.Table{}
	err := eachChunkRow(ctx, r, func(key, v []byte) error {
		c, err := parseAnyChunk(key, v)
		if err != nil {
			return err
		}
		counter.Add(c.extent)
		k, _, _, isSealed := parseReplicaKey(key)
		if isSealed {
			table.CountChunk(k, c.counted(), 1)
		}
		if isSealed && visit != nil {
			return visit(k, c)
		}
		return nil
	})
	table.AddExtents(counter.Counts())
	return table, err
}

// eachExtent visits the extent of each chunk and each quarantined copy. It decodes and hashes no header.
func eachExtent(ctx context.Context, r pebble.Reader, visit func(space.Extent)) error {
	return eachChunkRow(ctx, r, func(key, v []byte) error {
		if key[0] == keyQuarantine {
			c, err := parseAnyChunk(key, v)
			if err == nil {
				visit(c.extent)
			}
			return err
		}
		var c sealedChunk
		err := c.parseSizes(v)
		visit(c.extent)
		return err
	})
}

// eachChunkRow visits the rows of all sealed and quarantined chunks.
func eachChunkRow(ctx context.Context, r pebble.Reader, visit func(key, v []byte) error) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: []byte{keyReplica}, UpperBound: []byte{keyQuarantine + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		if k, sub, _, isOfReplica := parseReplicaKey(it.Key()); isOfReplica && sub < subChunks {
			ok = it.SeekGE(replicaKey(k, subChunks))
			continue
		}
		err = cmp.Or(visit(it.Key(), it.Value()), ctx.Err())
		ok = it.Next()
	}
	return errors.Join(err, it.Error(), it.Close())
}

func (c *sealedChunk) counted() counts.Chunk {
	return counts.Chunk{Digest: data.DigestOf(&c.header, c.sums, c.offset, c.clone), Size: c.header.Size}
}
