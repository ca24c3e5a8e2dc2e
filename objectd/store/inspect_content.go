package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// checkRow decodes a row. It verifies a chunk only as far as checkChunk does without withContent.
func (in *inspection) checkRow(s *Store, key, v []byte) error {
	k, sub, row, ok := parseReplicaKey(key)
	if !ok { // skip quarantined copies, which may be damaged
		return nil
	}
	if sub == subChunks {
		c, _, _, err := parseChunkRow(v)
		if err != nil || in.withContent {
			return err
		}
		return in.checkChunk(s, k, c)
	}
	if _, value, err := parseRowHead(v); err == nil {
		in.buckets.Observe(row, value)
	}
	return nil
}

// verifyInBulk calls visit for the chunks and payloads of a closed store, in the order of the disk. isIntact is the result of
// bulkVerifier.verify. sortBytes is Config.SortBytes.
func (lc *locator) verifyInBulk(segs *segment.Dir, sortBytes int, visit func(l *Located, isIntact bool) error) error {
	lc.replicas.indexShares()
	// The store must not change, so there is no scratch file. More memory saves scans of the rows instead.
	order := lc.allInDiskOrder(disksort.Config{Memory: cmp.Or(sortBytes, 4*disksort.DefaultMemory)}, nil, nil)
	defer order.Close()
	bv := bulkVerifier{segs: segs}
	for {
		l, err := order.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = visit(&l, bv.verify(&l))
		}
		if err != nil {
			return err
		}
	}
}

// checkContent verifies a chunk or a payload, unless it is known to be intact.
func (in *inspection) checkContent(s *Store, l *Located, isIntact bool) error {
	switch {
	case isIntact:
	case l.chunk != nil:
		return in.checkChunk(s, l.Key, l.chunk)
	case !s.segReader.isPayloadIntact(l.place):
		in.contentFindings[string(l.rowKey)] = payloadFinding(l.Key, l.place.FileNum, l.Row)
	}
	return nil
}

// checkRecord verifies a chunk that the rows may not have, or clears the findings for removed chunks.
func (in *inspection) checkRecord(s *Store, r *Record) error {
	switch c := r.content.(type) {
	case *chunkRecord:
		return in.checkChunk(s, r.key, c.chunk)
	case *removeRecord:
		for _, id := range c.ids {
			delete(in.contentFindings, string(chunkRowKey(r.key, id)))
		}
	case *quarantineRecord:
		if c.copy != nil && !r.isCopy() {
			delete(in.contentFindings, string(chunkRowKey(r.key, c.copy.chunk.header.ID)))
		}
	case *dropRecord:
		prefix := string(replicaKey(r.key, subChunks))
		maps.DeleteFunc(in.contentFindings, func(key string, _ contentFinding) bool { return key[:prefixLen] == prefix })
	}
	return nil
}

// checkChunk verifies a chunk. It always reads one whose segment has no header, to identify that segment.
func (in *inspection) checkChunk(s *Store, k Key, c *sealedChunk) (err error) {
	var blocks blockCounts
	switch {
	case slices.Contains(in.headerless, c.extent.FileNum):
		blocks, err = in.checkHeaderless(s, c)
		if s.cfg.bestEffort && segment.IsUnreadable(err) {
			return nil
		}
	case in.withContent:
		blocks, err = s.segReader.countBlocks(c)
	}
	if err != nil || !in.withContent {
		return err
	}
	key := string(chunkRowKey(k, c.header.ID))
	delete(in.contentFindings, key)
	if blocks.isDamaged() {
		in.contentFindings[key] = chunkFinding(k, c)
	}
	return nil
}

// checkHeaderless verifies a chunk in a file without a header. An intact block makes the header restorable.
func (in *inspection) checkHeaderless(s *Store, c *sealedChunk) (blockCounts, error) {
	fileNum := c.extent.FileNum
	f, err := s.dir.FS.Open(s.dir.Join(segmentFile(fileNum)))
	if err != nil {
		return blockCounts{}, err
	}
	defer f.Close()
	blocks, err := c.countBlocksIn(f)
	if blocks.intact > 0 {
		in.restorable[fileNum] = max(in.restorable[fileNum], c.extent.UseNum)
	}
	return blocks, err
}

// contentFinding is a finding whose Detail still lacks its object. The name of the bucket may be in a later record.
type contentFinding struct {
	Finding
	owner []byte
}

func (in *inspection) addContent(findings ...contentFinding) {
	for _, f := range findings {
		if f.owner != nil {
			bucket, key := chain.ParseOwnerKey(f.owner)
			f.Detail += fmt.Sprintf(", object %q in bucket %s", key, cmp.Or(in.buckets.Name(bucket), bucket.String()))
		}
		in.Findings = append(in.Findings, f.Finding)
	}
}

func chunkFinding(k Key, c *sealedChunk) contentFinding {
	h := &c.header
	return contentFinding{Finding{"chunk", segmentFile(c.extent.FileNum), fmt.Sprintf("replica %s, chunk %s", k, h.ID)}, chain.OwnerKey(h.Bucket, h.Key)}
}

func payloadFinding(k Key, fileNum uint32, row []byte) contentFinding {
	f := contentFinding{Finding: Finding{"payload", segmentFile(fileNum), "replica " + k.String()}}
	f.owner, _, _ = tablet.RowOwner(row)
	if f.owner == nil {
		f.Detail += fmt.Sprintf(", row %q", row)
	}
	return f
}

// payloadFindings returns at least one finding for a record with a damaged payload. rows are those of its entry.
func payloadFindings(r *Record, rows tablet.Rows) (found []contentFinding) {
	for _, p := range rows.Puts {
		if p.Payload {
			found = append(found, payloadFinding(r.key, r.at.FileNum, p.Key))
		}
	}
	if page, ok := r.content.(*pageRecord); ok {
		for p := range r.placedRows(page) {
			if p.hasPayload && p.at.CRCDiff(p.payload) != 0 {
				found = append(found, payloadFinding(r.key, r.at.FileNum, p.key))
			}
		}
	}
	if found == nil {
		return []contentFinding{{Finding: Finding{"payload", segmentFile(r.at.FileNum), fmt.Sprintf("replica %s, record %d", r.key, r.no)}}}
	}
	return found
}

// blockCounts counts the blocks of a chunk by their state on the disk.
type blockCounts struct{ intact, unreadable, lost int }

func (n blockCounts) isDamaged() bool { return n.unreadable+n.lost > 0 }

// countBlocks verifies a chunk of a closed store. Unlike readChunkFromDisk, it needs no rows, records nothing, and continues
// after damage.
func (sr *segmentReader) countBlocks(c *sealedChunk) (blockCounts, error) {
	g := sr.segs.Get(c.extent.FileNum, c.extent.UseNum)
	if g == nil {
		return blockCounts{lost: len(c.sums)}, nil
	}
	return c.countBlocksIn(g)
}

func (c *sealedChunk) countBlocksIn(f io.ReaderAt) (counts blockCounts, err error) {
	r := c.blocks()
	buf := make([]byte, min(format.SumBlock, r.to-r.from))
	for from := r.from; from < r.to; from += format.SumBlock {
		b := buf[:min(format.SumBlock, r.to-from)]
		switch n, err := f.ReadAt(b, c.extent.Off+int64(from)); {
		case errors.Is(err, vfs.ErrIO):
			counts.unreadable++
		case err != nil && !errors.Is(err, io.EOF):
			return blockCounts{}, err
		case n < len(b) || c.badBlock(b, from) >= 0:
			counts.lost++
		default:
			counts.intact++
		}
	}
	return counts, nil
}
