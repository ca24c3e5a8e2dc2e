package s3api

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/iam/webid"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

// Config configures an API. Backend and Directory are required.
type Config struct {
	Backend   objects.Backend
	Directory *iam.Directory
	// IssuerAccess is optional. It has the credentials for one OpenID Connect issuer of the first account.
	IssuerAccess webid.Access
	// Providers is optional. It lets people sign in through LDAP or OpenID.
	Providers query.Providers

	Logger     *slog.Logger          // optional
	Registerer prometheus.Registerer // optional
	Clock      func() time.Time      // defaults to time.Now

	// Region is the region of this store, and of buckets created without a
	// LocationConstraint; default us-east-1. As at Amazon, an owner can create a bucket
	// again only in us-east-1.
	Region string
	// Ownership is the object ownership of new buckets, unless their request names one. Default access.BucketOwnerEnforced.
	Ownership access.Ownership
	// IsLenientByDefault reports whether new buckets get objects.Bucket.IsLenient, unless they have ACLs. It is optional.
	IsLenientByDefault func() bool
	// EncryptAll makes SSE-S3 the default of all buckets that have none.
	EncryptAll bool
	// Keys is optional. PutBucketEncryption uses it to refuse a missing or disabled key.
	Keys *kms.Keyring
	// Notifications is optional. Without it, no bucket can have rules for events.
	Notifications Notifications
	// Replications is optional. Without it, no bucket can have rules for replication.
	Replications Replications
	// Grace is how long cached settings of buckets are used while they cannot be read. Default settings.DefaultGrace.
	Grace time.Duration
	// ReleaseGrace is how long deleted chunks keep their space. Quotas limit what is written within that time. The default is no limit.
	ReleaseGrace time.Duration
	// TokenKey authenticates continuation tokens. It must be the same in all gateways of a
	// cluster. Otherwise a client gets InvalidArgument if another gateway serves its next page.
	// The default is a constant. That only detects mistakes, but a forged token reveals nothing
	// that start-after would not.
	TokenKey []byte

	// Capacity returns the space of the store for Veeam's capacity.xml. Without it there is no such object.
	Capacity func(context.Context) (Capacity, error)

	// Listen serves the listen calls that are allowed. It is optional.
	Listen edge.Handler
	// OnRead is called when a request is allowed to read an object, its attributes or its lock, and has found them.
	// It is optional, and must not block.
	OnRead func(*edge.Request, objects.Info)

	// MaxListRounds is the maximum number of Backend pages for one listing, and MaxListTime the
	// maximum duration. After that the page ends early and is truncated. Defaults 64 and 10 s.
	MaxListRounds int
	MaxListTime   time.Duration
	// WholeRead is the size in bytes up to which an object is read completely before the
	// response starts. Larger ones are streamed. Default 64 KiB.
	WholeRead int64
	// FrameSize is the size of the frames of a streamed response. Default 256 KiB.
	FrameSize int
}

// maxCopySource is the maximum size of the source of a copy, as at Amazon.
const maxCopySource = 5 << 30

// WithDefaults returns the configuration with defaults for its zero fields.
func (c Config) WithDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Notifications == nil {
		c.Notifications = noTargets{}
	}
	if c.Replications == nil {
		c.Replications = noReplications{}
	}
	if c.Region == "" {
		c.Region = defaultRegion
	}
	if c.Ownership == "" {
		c.Ownership = access.BucketOwnerEnforced
	}
	if c.Ownership != access.BucketOwnerEnforced {
		c.IsLenientByDefault = nil
	}
	if c.MaxListRounds == 0 {
		c.MaxListRounds = 64
	}
	if c.MaxListTime == 0 {
		c.MaxListTime = 10 * time.Second
	}
	if c.WholeRead == 0 {
		c.WholeRead = 64 << 10
	}
	if c.FrameSize == 0 {
		c.FrameSize = 256 << 10
	}
	return c
}

// Validate returns all errors in a configuration that already has its defaults, joined.
func (c Config) Validate() error {
	var errs []error
	if c.Backend == nil {
		errs = append(errs, errors.New("s3api: Backend is missing"))
	}
	if c.Directory == nil {
		errs = append(errs, errors.New("s3api: Directory is missing"))
	}
	if !c.Ownership.IsValid() {
		errs = append(errs, errors.New("s3api: invalid Ownership "+string(c.Ownership)))
	}
	if !validRegion(c.Region) {
		errs = append(errs, errors.New("s3api: invalid Region "+c.Region))
	}
	if c.MaxListRounds < 0 || c.MaxListTime < 0 {
		errs = append(errs, errors.New("s3api: MaxListRounds and MaxListTime must not be negative"))
	}
	if c.WholeRead < 0 || c.WholeRead > 64<<20 || c.FrameSize < 0 || c.FrameSize > 64<<20 {
		errs = append(errs, errors.New("s3api: WholeRead and FrameSize must be between 0 and 64 MiB"))
	}
	return errors.Join(errs...)
}

// defaultRegion is the region in which buckets have an empty LocationConstraint.
const defaultRegion = "us-east-1"
