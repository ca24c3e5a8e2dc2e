package quota

import "context"

// Claim is the space that one request holds in the quotas of its bucket and account. A nil Claim allows everything. Only the
// request's goroutine may use it. Errors are *s3err.Error.
type Claim struct {
	scopes []scopeLimit
	// held is what the claim has taken from each ledger, and reserved the part of it that Reserve has taken.
	held, reserved int64
	// charged is what the request may have stored. written is the part of it that is in new chunks.
	charged, written int64
}

type scopeLimit struct {
	ledger *ledger
	limit  int64
}

type claimKey struct{}

// NewContext returns a context whose writes are charged to c.
func NewContext(ctx context.Context, c *Claim) context.Context {
	return context.WithValue(ctx, claimKey{}, c)
}

// ClaimOf returns the claim of ctx, or nil.
func ClaimOf(ctx context.Context) *Claim {
	c, _ := ctx.Value(claimKey{}).(*Claim)
	return c
}

// Check returns an error if Charge would refuse an object now. It holds nothing, because a client could announce the whole
// quota and send nothing.
func (c *Claim) Check(ctx context.Context, size, written int64) error {
	if c == nil {
		return nil
	}
	for _, s := range c.scopes {
		if err := s.ledger.probe(ctx, s.limit, demand{extra: size + RowBytes, written: written}); err != nil {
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
	err := c.take(ctx, demand{held: c.held, extra: n, written: n})
	if err == nil {
		c.reserved += n
	}
	return err
}

// Charge counts an object, an upload or a part as stored. written is the part of its size that is in new chunks, reserved or not.
// Call it before the command that adds the row, because the outcome of that can be unknown.
func (c *Claim) Charge(ctx context.Context, size, written int64) error {
	if c == nil {
		return nil
	}
	err := c.charge(ctx, demand{held: c.held, extra: max(size+RowBytes-c.held, 0), written: max(written-c.reserved, 0)})
	if err == nil {
		c.written = written
	}
	return err
}

// ChargeMarkers is like Charge for n delete markers. Only other markers count against them, so that a full bucket accepts deletes.
func (c *Claim) ChargeMarkers(ctx context.Context, n int) error {
	if c == nil || n == 0 {
		return nil
	}
	return c.charge(ctx, demand{held: c.held, extra: int64(n) * RowBytes, isMarkers: true})
}

// ChargeBucket is like Charge for a new bucket. The claim must cover only an account.
func (c *Claim) ChargeBucket(ctx context.Context) error {
	if c == nil {
		return nil
	}
	return c.charge(ctx, demand{held: c.held, extra: BucketBytes})
}

// Refund undoes Charge after a command that has had no effect.
func (c *Claim) Refund() {
	if c != nil {
		c.charged, c.written = 0, 0
	}
}

func (c *Claim) charge(ctx context.Context, d demand) error {
	err := c.take(ctx, d)
	if err == nil {
		c.charged = c.held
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
	for _, s := range c.scopes {
		s.ledger.add(c.charged, c.written) // first, so that the bytes always count
		s.ledger.release(c.held)
	}
}
