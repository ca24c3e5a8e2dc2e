package index

import (
	"cmp"
	"errors"
	"fmt"

	"catena/chain"
)

// DefaultClockSlackMs is the default of Config.ClockSlackMs. It is also the margin of a retention (tablet.ClockTolerance).
const DefaultClockSlackMs = 5000

// Config configures a replica. Zero limits are replaced by their defaults. Durations are in
// nanoseconds, except in fields whose names end in Ms.
type Config struct {
	Chain chain.ChainID
	Self  chain.ReplicaID
	// Machine interprets the log. It must hold the rows at Recovered.Applied.
	Machine   Machine
	Recovered Recovered

	// Window and WindowBytes limit the entries that are ordered but not committed. Up to four times
	// Window answers that need no entry may wait for the tail to confirm the head. Commands beyond
	// these limits are refused as busy. Defaults 256 and 4 MiB.
	Window      int
	WindowBytes int64
	// BatchBytes limits the entries in one message. Default 1 MiB.
	BatchBytes int
	// RetainEntries and RetainBytes limit the log kept in memory for a returning neighbour. Pending
	// entries count, but only applied ones are dropped, oldest first. Defaults 1024 and 1 MiB.
	RetainEntries int
	RetainBytes   int64
	// JoinEntries and JoinBytes limit the log kept in memory for a joiner that is catching up, and
	// the log of a joiner that cannot apply it yet. Defaults 65536 and 64 MiB.
	JoinEntries int
	JoinBytes   int64
	// ReadsEntries is set if the driver carries out ReadEntries. Otherwise a joiner that needs more
	// than the log in memory takes a new snapshot.
	ReadsEntries bool

	// Lease is the lease duration L. The granter waits for all of it, the holder uses nine tenths.
	// Default 1 s.
	Lease int64
	// TickEvery is the interval at which the driver sends Tick, and so the interval at which lost
	// messages are resent. Default 100 ms.
	TickEvery int64
	// RepeatEvery is the interval at which a report is repeated while it holds. Default 500 ms.
	RepeatEvery int64
	// UnreachableAfter is the time after which a neighbour that has not responded is reported.
	// Default 2 s.
	UnreachableAfter int64
	// PageWithin is the time after which a joiner that installs a snapshot reports a silent source.
	// It must cover the transfer of a page, which holds up all later messages. Default 1 min.
	PageWithin int64
	// StartedMs is the wall clock at this start, in milliseconds since 1970. The boot number is at
	// least its value in seconds. If it is 0, the boot number depends only on the persisted
	// counter.
	StartedMs int64
	// ClockSlackMs limits how far an entry's time may jump ahead of the replica's own clock, in
	// milliseconds. Default 5000.
	ClockSlackMs int64
}

// maxWindow limits Window, so that the marks in a Welcome stay small.
const maxWindow = 4096

// WithDefaults returns c with zero limits replaced by their defaults.
func (c Config) WithDefaults() Config {
	c.Window = cmp.Or(c.Window, 256)
	c.WindowBytes = cmp.Or(c.WindowBytes, 4<<20)
	c.BatchBytes = cmp.Or(c.BatchBytes, 1<<20)
	c.RetainEntries = cmp.Or(c.RetainEntries, 1024)
	c.RetainBytes = cmp.Or(c.RetainBytes, 1<<20)
	c.JoinEntries = cmp.Or(c.JoinEntries, 65536)
	c.JoinBytes = cmp.Or(c.JoinBytes, 64<<20)
	c.Lease = cmp.Or(c.Lease, chain.Second)
	c.TickEvery = cmp.Or(c.TickEvery, 100*chain.Millisecond)
	c.RepeatEvery = cmp.Or(c.RepeatEvery, 500*chain.Millisecond)
	c.UnreachableAfter = cmp.Or(c.UnreachableAfter, 2*chain.Second)
	c.PageWithin = cmp.Or(c.PageWithin, 60*chain.Second)
	c.ClockSlackMs = cmp.Or(c.ClockSlackMs, DefaultClockSlackMs)
	return c
}

// Validate returns all problems of a configuration whose defaults are already set.
func (c *Config) Validate() error {
	var errs []error
	must := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("chain/index: "+format, args...))
		}
	}
	must(c.Chain != 0, "no chain id")
	must(!c.Self.Store.IsZero() && c.Self.Incarnation != 0, "replica id %s is incomplete", c.Self)
	must(c.Machine != nil, "no machine")
	must(c.Window > 0 && c.Window <= maxWindow, "window %d entries, want 1 to %d", c.Window, maxWindow)
	must(c.WindowBytes > 0, "window_bytes %d, want more than 0", c.WindowBytes)
	must(c.BatchBytes > 0, "batch_bytes %d, want more than 0", c.BatchBytes)
	must(c.RetainEntries >= 0 && c.RetainBytes >= 0, "retain_entries %d, retain_bytes %d, want at least 0", c.RetainEntries, c.RetainBytes)
	must(c.JoinEntries >= c.Window, "join_entries %d, want at least the window of %d", c.JoinEntries, c.Window)
	must(c.JoinBytes >= c.WindowBytes, "join_bytes %d, want at least the window of %d", c.JoinBytes, c.WindowBytes)
	must(c.Lease > 0, "lease %d ns, want more than 0", c.Lease)
	must(c.TickEvery > 0 && c.TickEvery*4 <= c.Lease, "tick_every %d ns, want at most a quarter of the lease", c.TickEvery)
	must(c.RepeatEvery > 0, "repeat_every %d ns, want more than 0", c.RepeatEvery)
	must(c.UnreachableAfter > 0, "unreachable_after %d ns, want more than 0", c.UnreachableAfter)
	must(c.PageWithin > 0, "page_within %d ns, want more than 0", c.PageWithin)
	must(c.ClockSlackMs > 0, "clock_slack %d ms, want more than 0", c.ClockSlackMs)
	return errors.Join(errs...)
}
