package conversion

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"

	"github.com/prometheus/client_golang/prometheus"
)

// Backend finds and converts versions. cluster.Cluster implements it, and documents the methods.
type Backend interface {
	AllBuckets(ctx context.Context) (map[string]tablet.Record, error)
	Unconverted(ctx context.Context, bucket, firstKey string, from []byte) (tablet.UnconvertedResult, error)
	Convert(ctx context.Context, bucket string, v tablet.NamedVersion, pace func(n int) error) (done bool, err error)
}

// Config configures a Worker. Backend and Tablets are required.
type Config struct {
	Backend Backend
	// Tablets returns the tablets that this worker handles. If two workers handle the same tablet, that is harmless but
	// wastes work. While it returns none, the worker sends nothing.
	Tablets func() []chain.Tablet
	// Every is the interval at which an idle worker looks for work. The default is 3 s.
	Every time.Duration
	// BytesPerSecond limits what the worker reads. The default is 32 MiB.
	BytesPerSecond int64
	// Sort calls scan, perhaps several times, and visits the records that it adds in the order of their bytes. It stops at the first
	// error. The default holds all records in memory.
	Sort func(scan func(add func(record []byte)) error, visit func(record []byte) error) error
	// Logger and Registry may be nil.
	Logger   *slog.Logger
	Registry prometheus.Registerer
}

func (c Config) withDefaults() Config {
	c.Every = cmp.Or(c.Every, 3*time.Second)
	c.BytesPerSecond = cmp.Or(c.BytesPerSecond, defaultRate)
	if c.Sort == nil {
		c.Sort = sortInMemory
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

func sortInMemory(scan func(add func([]byte)) error, visit func([]byte) error) error {
	var records [][]byte
	err := scan(func(record []byte) { records = append(records, bytes.Clone(record)) })
	slices.SortFunc(records, bytes.Compare)
	for ; err == nil && len(records) > 0; records = records[1:] {
		err = visit(records[0])
	}
	return err
}

// Validate returns all errors in the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	must := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New("conversion: "+text))
		}
	}
	must(c.Backend != nil, "no Backend")
	must(c.Tablets != nil, "no Tablets")
	must(c.Every >= 0 && c.BytesPerSecond >= 0, "Every and BytesPerSecond must not be negative")
	return errors.Join(errs...)
}
