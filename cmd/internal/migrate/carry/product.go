package carry

import "context"

// IsMinIO reports whether the source is MinIO, even behind a proxy that replaces the header Server.
func (c *Carrier) IsMinIO(ctx context.Context) (bool, error) {
	p, err := c.identify(ctx)
	return p == minIO, err
}
