package quota

import "context"

// Claim is the space that one request holds in the quotas of its bucket and account. A nil Claim allows everything. Only the
// request's goroutine may use it. Errors are *s3err.Error.
type Claim struct {
	quotas []quota
	held   int64
	// committed is what the request may have stored. chunked is the part of it that is in chunks.
	committed, chunked int64
}

type quota struct {
	ledger *ledger
	limit  int64
}

type claimKey struct{}

// With returns a context whose writes are charged to c.
func With(ctx context.Context, c *Claim) context.Context {
	return context.WithValue(ctx, claimKey{}, c)
}

// ClaimOf returns the claim of ctx, or nil.
func ClaimOf(ctx context.Context) *Claim {
	c, _ := ctx.Value(claimKey{}).(*Claim)
	return c
}

// Check returns an error if an object of the announced size would be refused now. It holds nothing, because a client could announce
// the whole quota and send nothing.
func (c *Claim) Check(ctx context.Context, size int64) error {
	if c == nil {
		return nil
	}
	probe := Claim{quotas: c.quotas}
	defer probe.End()
	return probe.Reserve(ctx, size+RowBytes)
}

// Reserve holds n more bytes for a chunk.
func (c *Claim) Reserve(ctx context.Context, n int64) error {
	if c == nil {
		return nil
	}
	return c.take(ctx, demand{more: n, isChunked: true}, 1)
}

// Commit must precede the command that adds an object, an upload or a part. size includes the chunks that were reserved.
func (c *Claim) Commit(ctx context.Context, size int64, isChunked bool) error {
	if c == nil {
		return nil
	}
	err := c.commit(ctx, demand{more: max(size+RowBytes-c.held, 0), isChunked: isChunked}, 1)
	if err == nil && isChunked {
		c.chunked = size
	}
	return err
}

// CommitMarkers must precede the commands that add n delete markers. They may use twice the quota, because lifecycle rules free
// versions only after they were deleted.
func (c *Claim) CommitMarkers(ctx context.Context, n int) error {
	if c == nil || n == 0 {
		return nil
	}
	return c.commit(ctx, demand{more: int64(n) * RowBytes}, 2)
}

// CommitBucket must precede the creation of a bucket. The claim must have no quota of a bucket.
func (c *Claim) CommitBucket(ctx context.Context) error {
	if c == nil {
		return nil
	}
	return c.commit(ctx, demand{more: BucketBytes}, 1)
}

// commit is like take. All that the claim then holds counts as stored, because the outcome of a command can be unknown.
func (c *Claim) commit(ctx context.Context, d demand, factor int64) error {
	err := c.take(ctx, d, factor)
	if err == nil {
		c.committed = c.held
	}
	return err
}

// take takes a demand from all quotas or from none. factor multiplies their limits.
func (c *Claim) take(ctx context.Context, d demand, factor int64) error {
	for i, q := range c.quotas {
		d.limit, d.held = factor*q.limit, c.held
		if err := q.ledger.take(ctx, d); err != nil {
			for _, taken := range c.quotas[:i] {
				taken.ledger.settle(d.more, 0, 0)
			}
			return err
		}
	}
	c.held += d.more
	return nil
}

// End releases what the claim holds. It must be called once, after the request's last command has returned.
func (c *Claim) End() {
	if c == nil {
		return
	}
	for _, q := range c.quotas {
		q.ledger.settle(c.held, c.committed, c.chunked)
	}
}
