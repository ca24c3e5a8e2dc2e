package fsck

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
)

// The members of a busy chain are at different positions, so their rows differ. A page whose digests differ is therefore listed in
// three rounds. Each round waits until every member reaches the previous round's highest position. A row is a finding only if no
// member's copy changed, not even its rev. A row unchanged from round 1 to 3 existed at every position seen in round 2.
// For example, if A has the same row at positions 10 and 30, and B lacks it at 20, one of them is wrong.
//
// Two rounds are not enough, because an absent row has no rev: it may have been created and deleted in between.
// A row that changes can be skipped, because the entry replaces it on every member.
const compareRounds = 3

// rowState is a member's copy of a row.
type rowState struct {
	content rowContent
	rev     uint64
}

// rowContent is the part of a rowState that all members must agree on.
type rowContent struct {
	exists bool
	sum    uint64
}

// comparison compares one page of a tablet.
type comparison struct {
	checker *Checker
	tablet  *chain.Tablet
	chain   *chain.Config
	// span is the page. It shrinks to the range that every reply covers.
	span tablet.Span
	// seq is the highest position in a reply.
	seq uint64
	// count is the number of the tail's rows in the page. bytes is the number of bytes the tail read.
	count, bytes int64
	findings     []Finding
}

func (c *Checker) compareTablets(ctx context.Context) {
	c.walk(ctx, cursor{}, func(t *chain.Tablet, cfg *chain.Config, from []byte) ([]byte, error) {
		isUnswept := func(r chain.ReplicaID) bool { return !c.swept.hasMember(cfg.Chain, r) }
		p, err := c.comparePage(ctx, t, cfg, from, !c.cfg.Quick && slices.ContainsFunc(cfg.Serving, isUnswept))
		if err == nil && c.swept.hasSuspectRow(from, p.span.To) {
			p, err = c.comparePage(ctx, t, cfg, from, true)
		}
		if err != nil {
			return nil, err
		}
		for _, f := range p.findings {
			c.add(f)
		}
		c.update(func(r *Report) { r.Rows += p.count })
		return p.span.To, nil
	})
}

func (c *Checker) comparePage(ctx context.Context, t *chain.Tablet, cfg *chain.Config, from []byte, verify bool) (*comparison, error) {
	p := &comparison{checker: c, tablet: t, chain: cfg, span: tablet.Span{From: from}}
	digests, err := p.read(ctx, Request{Op: OpDigest, Verify: verify})
	if err != nil {
		return nil, err
	}
	p.count = digests[0].Count
	if slices.ContainsFunc(digests, func(d RowPage) bool { return d.Digest != digests[0].Digest }) {
		err = p.compareRows(ctx)
	}
	for i, d := range digests {
		for _, row := range d.Damaged {
			if p.covers(row) {
				p.findings = append(p.findings, rowFinding(DamagedRow, cfg.Chain, row, "body row: checksum mismatch", cfg.Serving[i]))
			}
		}
	}
	return p, err
}

func (p *comparison) covers(row []byte) bool {
	return p.span.To == nil || bytes.Compare(row, p.span.To) < 0
}

// read reads the page from all members, once they have reached the highest position of the last read.
func (p *comparison) read(ctx context.Context, q Request) (pages []RowPage, err error) {
	q.Tablet, q.Rows = *p.tablet, p.span
	var replies []Reply
	if !poll(ctx, retryTimeout, func() bool {
		replies, err = p.checker.askAll(ctx, p.chain, q)
		return err != nil || !slices.ContainsFunc(replies, func(r Reply) bool { return r.Page.Seq < p.seq })
	}) {
		err = errors.New("timed out waiting for a lagging replica")
	}
	if err != nil {
		return nil, err
	}
	for _, r := range replies {
		pages = append(pages, r.Page)
		p.seq = max(p.seq, r.Page.Seq)
		if next := r.Page.Next; next != nil && p.covers(next) {
			p.span.To = next
		}
	}
	p.bytes += pages[len(pages)-1].Bytes
	return pages, nil
}

// list returns the rows of the page by key, with a state for each member.
func (p *comparison) list(ctx context.Context) (map[string][]rowState, error) {
	pages, err := p.read(ctx, Request{Op: OpRows})
	rows := map[string][]rowState{}
	for i, page := range pages {
		p.count = 0 // the tail comes last
		for _, row := range page.Rows {
			if !p.covers(row.Key) {
				break
			}
			key := string(row.Key)
			if rows[key] == nil {
				rows[key] = make([]rowState, len(pages))
			}
			rows[key][i] = rowState{rowContent{true, row.Sum}, row.Rev}
			p.count++
		}
	}
	return rows, err
}

func (p *comparison) compareRows(ctx context.Context) error {
	suspects, err := p.list(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(suspects, func(_ string, states []rowState) bool { return allEqual(contentsOf(states)) })
	for round := 1; round < compareRounds && len(suspects) > 0; round++ {
		now, err := p.list(ctx)
		if err != nil {
			return err
		}
		maps.DeleteFunc(suspects, func(key string, states []rowState) bool { return !slices.Equal(states, now[key]) })
	}
	for _, key := range slices.Sorted(maps.Keys(suspects)) {
		p.findings = append(p.findings, p.describe([]byte(key), contentsOf(suspects[key])))
	}
	return nil
}

func (p *comparison) describe(row []byte, contents []rowContent) Finding {
	chainID, members, name := p.chain.Chain, p.chain.Serving, tablet.RowKindName(row)
	switch i := outlier(contents); {
	case i < 0:
		return rowFinding(DifferingRow, chainID, row, "the replicas disagree about the "+name, members...)
	case !contents[i].exists:
		return rowFinding(MissingRow, chainID, row, "only the other replicas have the "+name, members[i])
	case !contents[(i+1)%len(contents)].exists:
		return rowFinding(ExtraRow, chainID, row, "no other replica has the "+name, members[i])
	default:
		return rowFinding(DifferingRow, chainID, row, "the "+name+" differs from the other replicas", members[i])
	}
}

func contentsOf(states []rowState) (contents []rowContent) {
	for _, s := range states {
		contents = append(contents, s.content)
	}
	return contents
}

func allEqual[T comparable](values []T) bool {
	return !slices.ContainsFunc(values, func(v T) bool { return v != values[0] })
}

// outlier returns the index of the only value that differs, or -1. It needs at least three values.
func outlier[T comparable](values []T) int {
	for i, v := range values {
		if others := slices.Concat(values[:i], values[i+1:]); len(others) >= 2 && allEqual(others) && v != others[0] {
			return i
		}
	}
	return -1
}
