package expiry

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/idle"

	"github.com/prometheus/client_golang/prometheus"
)

// Index accesses tablets. objectd/client implements it. See s3api/cluster.Index for the rules about repeats.
type Index interface {
	Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error)
	Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error)
}

// The bounds of Config.Day.
const (
	MinDay  = time.Second
	RealDay = 24 * time.Hour
)

// Config configures a Worker. Index and Tablets are required.
type Config struct {
	Index Index
	// Tablets returns the tablets that this worker handles. If two workers handle the same tablet, that is harmless but
	// wastes work. While it returns none, the worker sends nothing.
	Tablets func() []chain.Tablet
	// Coding returns the settings of the cluster, for transitions. It must not block. The default returns none.
	Coding func() chain.Coding
	// Day is the length of a day of the rules. The default is RealDay.
	Day time.Duration
	// Every is the interval at which the worker looks for changed rules and retries failed work. The default is 1 min, or a
	// twentieth of Day if that is less.
	Every time.Duration
	// SaveEvery is the interval at which a long pass saves its position. The default is 30 s.
	SaveEvery time.Duration
	// PageRows is the maximum number of rows that a query scans. The default is tablet.DefaultSteps.
	PageRows int
	// Now defaults to time.Now. Random is the source of operation ids and defaults to crypto/rand.
	Now    func() time.Time
	Random io.Reader
	// Idle wakes the disks for a pass or a command. It may be nil.
	Idle *idle.Tracker
	// Logger and Registry may be nil.
	Logger   *slog.Logger
	Registry prometheus.Registerer
}

func (c Config) withDefaults() Config {
	c.Day = cmp.Or(c.Day, RealDay)
	c.Every = cmp.Or(c.Every, min(time.Minute, c.Day/20))
	c.SaveEvery = cmp.Or(c.SaveEvery, 30*time.Second)
	c.PageRows = cmp.Or(c.PageRows, tablet.DefaultSteps)
	if c.Coding == nil {
		c.Coding = func() chain.Coding { return chain.Coding{} }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate returns all errors in the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	must := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New("expiry: "+text))
		}
	}
	must(c.Index != nil, "no Index")
	must(c.Tablets != nil, "no Tablets")
	must(c.Day == 0 || c.Day >= MinDay && c.Day <= RealDay, "Day must be between 1s and 24h")
	must(c.Every >= 0 && c.SaveEvery >= 0 && c.PageRows >= 0, "Every, SaveEvery and PageRows must not be negative")
	return errors.Join(errs...)
}
