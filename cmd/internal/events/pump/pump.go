package pump

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// Store reads and removes change rows. *cluster.Cluster implements it.
type Store interface {
	AwaitChanges(ctx context.Context, start []byte, a tablet.AskActivity) (*tablet.ActivityResult, error)
	ReadChanges(ctx context.Context, bucket chain.BucketID, key string, a tablet.AskChanges) (*tablet.ChangesResult, error)
	ScanChanges(ctx context.Context, bucket chain.BucketID, a tablet.AskChangeList) (*tablet.ChangesResult, error)
	FinishChanges(ctx context.Context, f tablet.FeedID, key string, edits []tablet.Edit, progress tablet.Progress) error
}

// Config configures a Pump. Only Logger is optional.
type Config struct {
	Store Store
	// Tablets returns the tablets that this gateway serves now, usually from Share. It is called each second.
	Tablets func() []chain.Tablet
	// Route returns how to handle the rows of a feed, which is one subscriber of one bucket. It is called concurrently and often, and
	// must not block. If it returns false, the rows stay, and it is called again each second.
	Route  func(*tablet.Feed) (Route, bool)
	Logger *slog.Logger
}

// Pump delivers the changes of some tablets.
type Pump struct {
	cfg Config
	// memoryLimit is the memory budget of each target. A target is identified by the name of its subscribers.
	memoryLimit int64

	mu             sync.Mutex
	memoryByTarget map[string]*atomic.Int64
}

// memoryOf returns the counter of the bytes that the workers of a target have in memory.
func (p *Pump) memoryOf(name string) *atomic.Int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.memoryByTarget[name] == nil {
		p.memoryByTarget[name] = new(atomic.Int64)
	}
	return p.memoryByTarget[name]
}

// recheckEvery is the interval between the calls of Config.Tablets, and of a Config.Route that has returned false.
const recheckEvery = time.Second

// New returns a Pump.
func New(cfg Config) *Pump {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Pump{cfg: cfg, memoryLimit: maxTargetMemory, memoryByTarget: map[string]*atomic.Int64{}}
}

// rangeID identifies a tablet with its range of keys. A split changes the generation, and so restarts the tablet's workers. They may
// have rows that now belong to the new tablet.
type rangeID struct {
	tablet     chain.TabletID
	generation uint64
}

// Run delivers changes until ctx ends. It returns when all handlers have returned.
func (p *Pump) Run(ctx context.Context) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	stops := map[rangeID]context.CancelFunc{}
	for {
		wanted := map[rangeID]bool{}
		for _, t := range p.cfg.Tablets() {
			id := rangeID{t.ID, t.Generation}
			wanted[id] = true
			if stops[id] == nil {
				own, stop := context.WithCancel(ctx)
				stops[id] = stop
				watchers.Go(func() { newWatcher(p, t).run(own) })
			}
		}
		for id, stop := range stops {
			if !wanted[id] {
				stop()
				delete(stops, id)
			}
		}
		if !retry.Pause(ctx, recheckEvery) {
			return
		}
	}
}
