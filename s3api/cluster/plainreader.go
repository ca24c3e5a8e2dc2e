package cluster

import (
	"context"
	"errors"
	"io"
	"time"

	"catena/chain"
	"catena/s3api/objects"
)

// checkPlainEvery is how long a body is stored unencrypted without another look at its bucket.
const checkPlainEvery = time.Second

// plainReader ends an unencrypted body once its bucket encrypts by default. The command would be refused anyway. But a slow upload
// would first write its plaintext to the disks, perhaps long after `catena kms encrypt` has erased them.
type plainReader struct {
	from    io.Reader
	r       *request
	ctx     context.Context
	bucket  chain.BucketID
	checked time.Time
}

// Read implements io.Reader. It checks after the read, because that is where a slow client makes it wait.
func (p *plainReader) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	now := p.r.c.cfg.Now()
	if now.Sub(p.checked).Abs() < checkPlainEvery {
		return n, err
	}
	p.checked = now
	// Another error may pass before the body ends, and the command is checked again then.
	if refusal := objects.GuardOf(p.ctx).CheckWrite(p.ctx, p.r.bucket, p.bucket); errors.Is(refusal, objects.ErrEncryptionChanged) {
		return 0, refusal
	}
	return n, err
}
