package quota

import (
	"cmp"
	"errors"
	"log/slog"
	"sync"
	"time"

	"catena/s3api/s3err"
)

// Max is the largest quota. Sums of a few such sizes do not overflow.
const Max = 1 << 60

// Config configures an Enforcer. Fields are required unless a default is given.
type Config struct {
	Backend Backend
	// Limits returns the quotas of an account and of one of its buckets in bytes, or 0 where there is none. It must not block.
	Limits func(owner, bucket string) (accountLimit, bucketLimit int64)
	// AccountName returns the name of an account for the log. It must not block.
	AccountName func(owner string) string
	// ReleaseGrace is how long deleted chunks keep their space.
	ReleaseGrace time.Duration
	Logger       *slog.Logger // may be nil
}

// Validate returns an error if a field is missing or out of range.
func (c Config) Validate() error {
	switch {
	case c.Backend == nil || c.Limits == nil || c.AccountName == nil:
		return errors.New("quota: Backend, Limits and AccountName are required")
	case c.ReleaseGrace < 0:
		return errors.New("quota: ReleaseGrace is negative")
	}
	return nil
}

// Enforcer enforces quotas at one gateway. It is safe for concurrent use, and does nothing while no request has a quota.
type Enforcer struct {
	cfg Config

	mu sync.Mutex
	// ledgers only grows. Its size is limited because only the operator sets quotas.
	ledgers map[Scope]*ledger
}

// New returns an Enforcer.
func New(cfg Config) (*Enforcer, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Enforcer{cfg: cfg, ledgers: map[Scope]*ledger{}}, nil
}

// Begin returns the claim of a request that writes to a bucket, or nil if no quota applies. The caller must end it.
func (e *Enforcer) Begin(owner, bucket string) *Claim {
	accountLimit, bucketLimit := e.cfg.Limits(owner, bucket)
	if accountLimit == 0 && bucketLimit == 0 {
		return nil
	}
	c := &Claim{}
	if bucketLimit > 0 {
		c.scopes = append(c.scopes, scopeLimit{e.ledgerOf(Scope{owner, bucket}), bucketLimit})
	}
	if accountLimit > 0 {
		c.scopes = append(c.scopes, scopeLimit{e.ledgerOf(Scope{Owner: owner}), accountLimit})
	}
	return c
}

func (e *Enforcer) ledgerOf(s Scope) *ledger {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ledgers[s] == nil {
		e.ledgers[s] = newLedger(&e.cfg, s)
	}
	return e.ledgers[s]
}

// ErrBusy is the cause of each SlowDown that is due to a quota.
var ErrBusy = errors.New("no room in the quota at the moment")

// The messages have no figures, because the client may have nothing but a presigned URL.

func busy(message string) error {
	return s3err.NewMessage(s3err.SlowDown, message).WithHeader("Retry-After", "1").WithCause(ErrBusy)
}

func exceeded(s Scope) error {
	if s.Bucket == "" {
		return s3err.NewMessage(s3err.QuotaExceeded, "The request would exceed the quota of the bucket's account.")
	}
	return s3err.New(s3err.QuotaExceeded).With("BucketName", s.Bucket)
}
