package cluster

import (
	"context"
	"errors"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/space"
	"catena/s3api/stage"
)

// maxRoomWait is how long a write waits for space that is being freed.
const maxRoomWait = 10 * time.Second

// diskSpace repeats the writes that a full disk has refused, and tells a request on which stores it holds or lacks space.
type diskSpace struct {
	// makeRoom and stores are Config.MakeRoom and Config.StoresOf.
	makeRoom func(context.Context) bool
	stores   func(chain.ChainID) []chain.StoreID
}

// withRoom calls write, and returns its error. If a full disk refuses it, it has had no effect, so withRoom repeats it
// while the space of deleted objects is being freed. If that takes too long, the error is errNoRoomYet, because clients do not
// repeat a request that got 507.
func (d *diskSpace) withRoom(ctx context.Context, write func() error) error {
	err := write()
	if !chain.IsRefusal(err, chain.RefusedFull) {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, maxRoomWait)
	defer cancel()
	for chain.IsRefusal(err, chain.RefusedFull) && d.awaitRoom(wait) {
		err = write()
	}
	if chain.IsRefusal(err, chain.RefusedFull) && wait.Err() != nil {
		d.noteRefusal(ctx, err) // errNoRoomYet names no store
		return errNoRoomYet
	}
	return err
}

// commandWithRoom is like withRoom, but a change of identities does not wait. It may be a revocation, which can use the reserve.
func (d *diskSpace) commandWithRoom(ctx context.Context, a tablet.Action, write func() error) error {
	if _, ok := a.(*tablet.SetIdentities); ok {
		return write()
	}
	return d.withRoom(ctx, write)
}

// awaitRoom waits a moment for space that is being freed. It returns false if there is none, or if ctx ends.
func (d *diskSpace) awaitRoom(ctx context.Context) bool {
	defer stage.BeginWait(ctx)()
	return d.makeRoom(ctx) && stage.SleepInSlot(ctx, retryPause) == nil
}

// beginWrite begins a stage that can include waits for a turn or for space. end records it without them, because they
// are not the disks' time.
func beginWrite(ctx context.Context, s stage.Stage) (end func()) {
	began, queued := time.Now(), stage.Queued(ctx)
	return func() { stage.Record(ctx, s, began.Add(stage.Queued(ctx)-queued)) }
}

// beginDataWrite begins a wait of an upload for its data chains.
func beginDataWrite(ctx context.Context) (end func()) {
	endStage, endWait := beginWrite(ctx, stage.DataWrite), space.BeginWrite(ctx)
	return func() { endWait(); endStage() }
}

var errNoRoomYet = &chain.Refusal{Kind: chain.RefusedBusy, Detail: "a full disk is still freeing space"}

// create opens a chunk, and records that the request holds space on the stores of its chain.
func (c *Cluster) create(ctx context.Context, h data.Header, avoid []chain.ChainID) (ChunkWriter, error) {
	w, err := c.chunks.Create(ctx, h, avoid)
	if err == nil {
		space.Hold(ctx, c.space.storesOf(w.Chain())...)
	}
	return w, err
}

// noteRefusal records which store was full if err is a refusal for that reason.
func (d *diskSpace) noteRefusal(ctx context.Context, err error) {
	var refusal *chain.Refusal
	if !errors.As(err, &refusal) || refusal.Kind != chain.RefusedFull {
		return
	}
	if refusal.Chain == 0 {
		space.Refused(ctx, space.Any)
	} else if stores := d.storesOf(refusal.Chain); len(stores) > 0 {
		space.Refused(ctx, stores[0])
	}
}

// storesOf returns the names of the stores of a chain. The fullest comes first.
func (d *diskSpace) storesOf(id chain.ChainID) (names []space.Store) {
	for _, s := range d.stores(id) {
		names = append(names, space.Store(s.String()))
	}
	return names
}
