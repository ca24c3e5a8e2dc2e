package objects

import (
	"context"
	"time"

	"catena/s3api/checksum"
)

// MigratingHeader is in the response to HeadBucket while the bucket is an unfinished copy.
const MigratingHeader = "x-catena-migrating"

// Import marks a call of a Backend as part of a migration. It has an effect only in a bucket whose newest run is Run.
type Import struct {
	// Run is never 0.
	Run uint64
	// Version is required by Put and Complete.
	Version *ImportedVersion
	// IsReplication is set if the run is that of a replica.
	IsReplication bool
}

// ImportedVersion has the properties of a version that replace those of its upload.
type ImportedVersion struct {
	ID       string
	Modified time.Time
	ETag     string
	// Only Headers, User, Tags and Lock of Meta are used.
	Meta Meta
	// Checksum is set if the version has one that the upload cannot compute.
	Checksum checksum.Value
	// HidesParts makes an upload appear as a single body.
	HidesParts bool
}

type importKey struct{}

// WithImport returns a context whose writes are imports. The caller must be allowed to migrate.
func WithImport(ctx context.Context, i Import) context.Context {
	return context.WithValue(ctx, importKey{}, i)
}

// ImportOf returns the Import of ctx. It is zero for ordinary requests.
func ImportOf(ctx context.Context) Import {
	i, _ := ctx.Value(importKey{}).(Import)
	return i
}
