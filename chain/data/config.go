package data

import (
	"cmp"
	"errors"
	"fmt"

	"catena/chain"
)

// Config configures a replica. Zero limits are replaced by their defaults.
// Durations are in nanoseconds of the driver's monotonic clock.
type Config struct {
	Self      chain.ReplicaID
	Chain     chain.ChainID
	Recovered Recovered

	// MaxOpen limits the chunks that are open or being sealed at a head. Default 256.
	MaxOpen int
	// MaxRequests limits the clones, removals and probes in flight at a head. Default 1024.
	MaxRequests int
	// MaxRemove limits the ids in one removal. Default 1024.
	MaxRemove int
	// ChunkInflight limits the bytes of one chunk that the next replica has not acknowledged.
	// Beyond it, replies to Frame are delayed. Default 2 MiB.
	ChunkInflight int
	// ReplicaInflight limits the bytes of all chunks that are on their way to the tail. Beyond it,
	// replies to Frame are delayed. Default 32 MiB.
	ReplicaInflight int

	// AbandonAfter is the time after which an open chunk fails if its caller sends nothing.
	// Default 60 s.
	AbandonAfter int64
	// FinishWithin is the time after which an operation that waits for the chain fails.
	// Default 10 s.
	FinishWithin int64
	// ResendAfter is the time after which an unacknowledged message is resent if it is lost, and
	// the neighbour is polled if that is unknown. Default 200 ms.
	ResendAfter int64
	// ReportEvery is the interval at which a report is repeated while it holds. Default 1 s.
	ReportEvery int64
	// KeepAliveAfter is the time after which a tick tests an idle link. Default ReportEvery.
	KeepAliveAfter int64
	// UnreachableAfter is the time after which a silent neighbour is reported. Default 3 s.
	UnreachableAfter int64
	// TickEvery is the interval at which the driver sends Tick. Default 50 ms.
	TickEvery int64

	// PageSize is the number of chunks in one page of a joiner's scan. Default 128.
	PageSize int
	// Copies is the number of large chunks that a joiner copies concurrently. It copies more if they are small. Default 4.
	Copies int
	// Paced makes the copies of a joiner's scan wait for turns: see AskTurn.
	Paced bool
	// MinOrdered is the number of absent chunks from which a joiner asks for them in the order of its source's disk. With 0, it
	// never does.
	MinOrdered int
	// MaxReads limits the chunks that a replica reads concurrently for its neighbours. Default 40.
	MaxReads int
	// MaxBacklog limits the changes that a source keeps for a joiner until it confirms them. Beyond
	// it, the joiner's scan starts over. Default 65536.
	MaxBacklog int
}

func (c *Config) setDefaults() {
	c.MaxOpen = cmp.Or(c.MaxOpen, 256)
	c.MaxRequests = cmp.Or(c.MaxRequests, 1024)
	c.MaxRemove = cmp.Or(c.MaxRemove, 1024)
	c.ChunkInflight = cmp.Or(c.ChunkInflight, 2<<20)
	c.ReplicaInflight = cmp.Or(c.ReplicaInflight, 32<<20)
	c.AbandonAfter = cmp.Or(c.AbandonAfter, 60*chain.Second)
	c.FinishWithin = cmp.Or(c.FinishWithin, 10*chain.Second)
	c.ResendAfter = cmp.Or(c.ResendAfter, 200*chain.Millisecond)
	c.ReportEvery = cmp.Or(c.ReportEvery, chain.Second)
	c.KeepAliveAfter = cmp.Or(c.KeepAliveAfter, c.ReportEvery)
	c.UnreachableAfter = cmp.Or(c.UnreachableAfter, 3*chain.Second)
	c.TickEvery = cmp.Or(c.TickEvery, 50*chain.Millisecond)
	c.PageSize = cmp.Or(c.PageSize, 128)
	c.Copies = cmp.Or(c.Copies, 4)
	c.MaxReads = cmp.Or(c.MaxReads, 40)
	c.MaxBacklog = cmp.Or(c.MaxBacklog, 1<<16)
}

// Validate returns all problems of the configuration. It does not set defaults.
func (c *Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("data chain %d config: "+format, append([]any{c.Chain}, args...)...))
	}
	if c.Chain == 0 {
		bad("no Chain")
	}
	if c.Self.Store.IsZero() || c.Self.Incarnation == 0 {
		bad("Self %s is incomplete", c.Self)
	}
	if s := c.Recovered.State; s != nil && s.Boot == 0 {
		bad("the recovered state has no boot number")
	}
	if s := c.Recovered.State; s != nil && !s.Config.Epoch.IsZero() && s.Config.Chain != c.Chain {
		bad("the recovered state belongs to chain %d", s.Config.Chain)
	}
	for _, f := range []struct {
		name  string
		value int64
	}{
		{"MaxOpen", int64(c.MaxOpen)}, {"MaxRequests", int64(c.MaxRequests)}, {"MaxRemove", int64(c.MaxRemove)},
		{"ChunkInflight", int64(c.ChunkInflight)}, {"ReplicaInflight", int64(c.ReplicaInflight)},
		{"AbandonAfter", c.AbandonAfter}, {"FinishWithin", c.FinishWithin}, {"ResendAfter", c.ResendAfter},
		{"ReportEvery", c.ReportEvery}, {"KeepAliveAfter", c.KeepAliveAfter}, {"UnreachableAfter", c.UnreachableAfter}, {"TickEvery", c.TickEvery},
		{"PageSize", int64(c.PageSize)}, {"Copies", int64(c.Copies)}, {"MaxReads", int64(c.MaxReads)}, {"MaxBacklog", int64(c.MaxBacklog)},
		{"MinOrdered", int64(c.MinOrdered)},
	} {
		if f.value < 0 {
			bad("%s is %d, want at least 0", f.name, f.value)
		}
	}
	if c.MaxRemove > maxIDs {
		bad("MaxRemove %d exceeds %d", c.MaxRemove, maxIDs)
	}
	if c.PageSize > maxPage {
		bad("PageSize %d exceeds %d", c.PageSize, maxPage)
	}
	return errors.Join(errs...)
}

// maxIDs and maxPage limit the ids in one message or record.
const (
	maxIDs  = 4096
	maxPage = 1024
)
