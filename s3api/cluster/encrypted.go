package cluster

import (
	"context"

	"catena/chain/tablet"
)

// IsEncrypted reports whether Encrypt would return ErrEncrypted for a version. It needs no key, and changes nothing.
func (c *Cluster) IsEncrypted(ctx context.Context, bucket, key, version string) (bool, error) {
	return c.changeStorage(ctx, bucket, tablet.NamedVersion{Key: key, VersionID: version}, func(src *source) (bool, error) {
		return src.row.Object.Meta.IsEncrypted(), nil
	})
}
