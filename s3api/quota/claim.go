package quota

import "context"

// Claim is the space that one request holds in the quotas of its bucket and account. A nil Claim allows everything. Only the
// request's goroutine may use it. Errors are *s3err.Error.
type Claim struct {
	scopes []scopeLimit
	// held is what the claim has taken from each ledger, and reserved the part of it that Reserve has taken.
	held, reserved int64
	// charged is what the request may have stored. chunkBytes is the part of it that is in new chunks.
	charged, chunkBytes int64
	// logBytes is what it may have added to the logs of stores.
	logBytes int64
}

type scopeLimit struct {
	ledger *ledger
	limit  int64
}

// Write describes a new object, upload or part, in bytes. Clones count only in Size, unless a conversion may write their bytes later.
type Write struct {
	Size int64
	// Chunks is the part of Size in new chunks, and Inline the part in the row.
	Chunks, Inline int64
	// IsPart is set for a part. After an abort, its row keeps its space as long as a chunk does.
	IsPart bool
}

type claimKey struct{}

// NewContext returns a context whose writes are charged to c.
func NewContext(ctx context.Context, c *Claim) context.Context {
	return context.WithValue(ctx, claimKey{}, c)
}

// FromContext returns the claim of ctx, or nil.
func FromContext(ctx context.Context) *Claim {
	c, _ := ctx.Value(claimKey{}).(*Claim)
	return c
}

// Check returns an error if Charge would refuse an object now. It holds nothing, because a client could announce the whole
// quota and send nothing.
func (c *Claim) Check(ctx context.Context, w Write) error {
	if c == nil {
		return nil
	}
	for _, s := range c.scopes {
		if err := s.ledger.probe(ctx, s.limit, demand{extra: w.Size + RowBytes, chunkBytes: w.Chunks}); err != nil {
			return err
		}
	}
	return nil
}

// Reserve holds n more bytes for a new chunk.
func (c *Claim) Reserve(ctx context.Context, n int64) error {
	if c == nil {
		return nil
	}
	err := c.take(ctx, demand{held: c.held, extra: n, chunkBytes: n})
	if err == nil {
		c.reserved += n
	}
	return err
}

// Charge counts an object, an upload or a part as stored, including the chunks that were reserved. Call it before the command that
// adds the row, because the command may commit even if it returns an error.
func (c *Claim) Charge(ctx context.Context, w Write) error {
	if c == nil {
		return nil
	}
	if w.IsPart {
		w.Chunks += RowBytes + w.Inline
	}
	err := c.charge(ctx, demand{held: c.held, extra: max(w.Size+RowBytes-c.held, 0), chunkBytes: max(w.Chunks-c.reserved, 0)}, RowBytes+w.Inline)
	if err == nil {
		c.chunkBytes = w.Chunks
	}
	return err
}

// ChargeMarkers is like Charge for n delete markers. Of the measured bytes, only other markers count against them, so that a full
// bucket accepts deletes. Like any write, they get SlowDown if recent writes hold the room, or if the scope has reached maxLogged.
func (c *Claim) ChargeMarkers(ctx context.Context, n int) error {
	if c == nil || n == 0 {
		return nil
	}
	return c.charge(ctx, demand{held: c.held, extra: int64(n) * RowBytes, isMarkers: true}, int64(n)*RowBytes)
}

// ChargeBucket is like Charge for a new bucket. The claim must cover only an account.
func (c *Claim) ChargeBucket(ctx context.Context) error {
	if c == nil {
		return nil
	}
	return c.charge(ctx, demand{held: c.held, extra: BucketBytes, isBucket: true}, RowBytes)
}

// ChargeRewrite is like Charge for a change of an existing row, or of a setting of n bytes. It needs no room in the quota.
func (c *Claim) ChargeRewrite(n int) error {
	if c == nil {
		return nil
	}
	for _, s := range c.scopes {
		if err := s.ledger.admitRewrite(s.limit); err != nil {
			return err
		}
	}
	c.logBytes += RowBytes + int64(n)
	return nil
}

// Refund undoes Charge after a command that has had no effect.
func (c *Claim) Refund() {
	if c != nil {
		c.charged, c.chunkBytes, c.logBytes = 0, 0, 0
	}
}

func (c *Claim) charge(ctx context.Context, d demand, logBytes int64) error {
	err := c.take(ctx, d)
	if err == nil {
		c.charged, c.logBytes = c.held, logBytes
	}
	return err
}

// take takes a demand from all ledgers or from none.
func (c *Claim) take(ctx context.Context, d demand) error {
	for i, s := range c.scopes {
		if err := s.ledger.take(ctx, s.limit, d); err != nil {
			for _, taken := range c.scopes[:i] {
				taken.ledger.release(d.extra)
			}
			return err
		}
	}
	c.held += d.extra
	return nil
}

// End releases what the claim holds. It must be called once, after the request's last command has returned.
func (c *Claim) End() {
	if c == nil {
		return
	}
	discarded := max(c.reserved-c.chunkBytes, 0)
	for _, s := range c.scopes {
		s.ledger.add(c.charged, c.chunkBytes, c.logBytes+discarded) // first, so that the bytes always count
		s.ledger.release(c.held)
	}
}
