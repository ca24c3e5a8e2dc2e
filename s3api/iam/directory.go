package iam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"catena/s3api/objects"
	"catena/s3api/settings"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
	"catena/s3api/throttle"
)

const (
	// Anybody can cause a Reload, so its rate, its duration and its waiters are limited.
	defaultReloadInterval = 50 * time.Millisecond
	reloadTimeout         = time.Second
	maxReloadWaiters      = 256
)

// Config configures a Directory. Fields are required unless a default is given.
type Config struct {
	Records objects.Records
	// MasterKey protects secret keys and session tokens. All gateways in a cluster share it.
	MasterKey [32]byte
	// Root is the configured key pair of the first account's root. It works without any record.
	Root sigv4.Credential
	// KeyOptionsAllowed reports whether all gateways enforce KeyOptions and Entity.Disabled. The default is false.
	KeyOptionsAllowed func() bool
	// PeopleAllowed reports whether all gateways enforce Entity.Person and Entity.ProviderGroups. The default is false.
	PeopleAllowed func() bool
	// Grace is how long a snapshot stays in use if refreshes fail. The default is settings.DefaultGrace.
	Grace time.Duration
	// ReloadInterval is the minimum time between two reads for unknown keys. The default is 50 ms.
	ReloadInterval time.Duration
	Now            func() time.Time      // defaults to time.Now
	Logger         *slog.Logger          // may be nil
	Registerer     prometheus.Registerer // may be nil
}

// Validate returns an error if a field is missing or out of range.
func (c Config) Validate() error {
	switch {
	case c.Records == nil:
		return errors.New("iam: no record store")
	case c.MasterKey == [32]byte{}:
		return errors.New("iam: no cluster secret")
	case c.Root.SecretKey == "" || c.Root.Principal.AccessKey == "" || c.Root.Principal.ID == "":
		return errors.New("iam: incomplete root credential")
	case c.Grace != 0 && c.Grace <= refreshInterval:
		return fmt.Errorf("iam: grace must exceed the refresh interval of %v", refreshInterval)
	}
	return nil
}

// Directory is one gateway's view of all identities. It is safe for concurrent use.
//
// The lock order is reloadWaiters, reloading, publishing. A transaction takes its queues in writers,
// and then publishing. It never takes the other two.
type Directory struct {
	cfg   Config
	first *Entity                        // the first account, as it is without a record
	keys  atomic.Pointer[configuredKeys] // used instead of those in cfg

	state      atomic.Pointer[state]
	publishing *semaphore.Weighted // held during a refresh, and to store state
	refreshes  atomic.Uint64       // number of refreshes started

	polls      singleflight.Group
	failedPoll atomic.Pointer[time.Time] // when the last failed poll began
	// lifetime is the context of the refreshes that polls share. It ends when Run returns.
	lifetime context.Context
	stop     context.CancelFunc

	reloadWaiters *semaphore.Weighted
	reloading     *semaphore.Weighted // guards nextReload
	nextReload    time.Time

	uses uses

	writers queues
	writes  throttle.Limiter[allowance]
	// The gatewayQueue lock in writers guards the following fields.
	reserveUsed map[allowance]int
	large       largeEntries
}

// state is the newest snapshot, and the last refresh that succeeded.
type state struct {
	snapshot    *Snapshot
	refresh     uint64    // its number; 0 before the first load
	began       time.Time // the snapshot has every change that committed before this time
	reservation string
}

// New returns a directory that knows only the first root until it has loaded the records.
func New(cfg Config) (*Directory, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Grace = cmp.Or(cfg.Grace, settings.DefaultGrace)
	cfg.ReloadInterval = cmp.Or(cfg.ReloadInterval, defaultReloadInterval)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	d := &Directory{
		cfg:           cfg,
		first:         newAccount(cfg.Root.Principal.ID, cmp.Or(cfg.Root.Principal.DisplayName, "root"), builtinCreated),
		reserveUsed:   map[allowance]int{},
		publishing:    semaphore.NewWeighted(1),
		reloadWaiters: semaphore.NewWeighted(maxReloadWaiters),
		reloading:     semaphore.NewWeighted(1),
	}
	d.lifetime, d.stop = context.WithCancel(context.Background())
	d.SetKeys(cfg.Root, cfg.MasterKey)
	d.state.Store(&state{snapshot: newSnapshot(d), began: cfg.Now()})
	d.registerMetrics()
	return d, nil
}

func (d *Directory) registerMetrics() {
	gauge := func(name, help string, value func() float64) {
		promauto.With(d.cfg.Registerer).NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	gauge("catena_s3_identities_age_seconds", "Time since users and policies were last refreshed. After the grace period all keys but the admin credentials are refused.",
		func() float64 { return d.cfg.Now().Sub(d.state.Load().began).Seconds() })
	gauge("catena_s3_identities_damaged", "Identity records that cannot be decoded or have an invalid policy, which deny everything, or with a key that cannot be decrypted.",
		func() float64 { return float64(d.Damaged()) })
}

// Damaged returns the number of damaged records. FORMAT.md lists the kinds of damage.
func (d *Directory) Damaged() int { return d.state.Load().snapshot.damaged }

// refresh returns a state with every change that committed before the call. Callers that wait
// together share one read.
func (d *Directory) refresh(ctx context.Context) (*state, error) {
	before := d.refreshes.Load()
	if err := d.publishing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer d.publishing.Release(1)
	old := d.state.Load()
	if old.refresh > before {
		return old, nil
	}
	next := &state{refresh: d.refreshes.Add(1), began: d.cfg.Now()}
	head, reservation, err := d.readHead(ctx)
	if err != nil {
		return nil, err
	}
	next.reservation = reservation
	if next.snapshot, err = d.catchUp(ctx, old.snapshot, head); err != nil {
		return nil, err
	}
	d.state.Store(next)
	return next, nil
}

// Reload waits briefly for a refresh that begins after the call, and reports whether one succeeded.
// A credential that another gateway has just created is then known.
func (d *Directory) Reload(ctx context.Context) bool {
	if d.needsPoll(d.state.Load(), d.cfg.Now()) { // valid keys wait too, so the limits do not apply
		return d.poll(ctx) == nil
	}
	before := d.refreshes.Load()
	if !d.reloadWaiters.TryAcquire(1) {
		return false
	}
	defer d.reloadWaiters.Release(1)
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if d.reloading.Acquire(ctx, 1) != nil {
		return false
	}
	defer d.reloading.Release(1)
	if d.state.Load().refresh > before {
		return true
	}
	if stage.SleepInSlot(ctx, time.Until(d.nextReload)) != nil {
		return false
	}
	d.nextReload = time.Now().Add(d.cfg.ReloadInterval)
	_, err := d.refresh(ctx)
	return err == nil
}

// Latest returns a snapshot with every change that committed before the call.
func (d *Directory) Latest(ctx context.Context) (*Snapshot, error) {
	st, err := d.refresh(ctx)
	if err != nil {
		return nil, storeError(err)
	}
	return st.snapshot, nil
}
