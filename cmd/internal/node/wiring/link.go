package wiring

import (
	"context"
	"errors"

	"catena/chain"
	"catena/chain/data"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
	"catena/objectd/client"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
)

// System implements objectd.Master: it passes the stores' messages to the masters, in this process and on
// other nodes.
var _ objectd.Master = (*System)(nil)

// Report implements objectd.Master.
func (s *System) Report(r chain.Report) {
	if s.Masters != nil {
		s.Masters.Report(r)
	}
	if s.link != nil {
		s.link.Report(r)
	}
}

// Offer offers a store of this process to the masters: see master.Server.Offer.
func (s *System) Offer(n state.NewStore, replaces chain.StoreID) {
	if s.cfg.Network != nil {
		n.Node = s.cfg.Network.Self.ID
	}
	s.offered.Store(n.ID, state.Offer{Store: n, Replaces: replaces})
	if s.Masters != nil {
		s.Masters.Offer(n, replaces)
	}
	if s.link != nil {
		s.link.Offer(n, replaces)
	}
}

// StoreAlive implements objectd.Master.
func (s *System) StoreAlive(id chain.StoreID, info objectd.DiskInfo) {
	out := master.StoreInfo{Incarnation: info.Incarnation, Full: info.Full, Free: info.Free, HadDamage: info.HadDamage, Sizes: info.Sizes}
	out.Used, out.Failing, out.LogRunsOut = info.Used, info.Failing, info.LogRunsOut
	if s.cfg.DeviceOf != nil {
		out.Device = s.cfg.DeviceOf(id)
	}
	if info.Replicas != nil { // nil and empty differ, see master.StoreInfo
		out.Replicas = make([]master.ReplicaInfo, 0, len(info.Replicas))
	}
	for _, r := range info.Replicas {
		out.Replicas = append(out.Replicas, master.ReplicaInfo(r))
	}
	if s.Masters != nil && !s.stopping.Load() {
		s.Masters.StoreAlive(id, out)
	}
	if s.link != nil {
		s.link.StoreAlive(id, out)
	}
}

// StoreStarved implements objectd.Master. It reports the store as missing, not as failed: its
// chains go on without it, and it rejoins them with its data.
func (s *System) StoreStarved(id chain.StoreID, reason string) {
	if s.Masters != nil {
		s.Masters.StoreMissing(id, reason)
	}
	if s.link != nil {
		s.link.StoreLost(id, false, reason)
	}
}

// StoreWaits implements objectd.WaitReceiver.
func (s *System) StoreWaits(id chain.StoreID, reason string) {
	if s.Masters != nil {
		s.Masters.StoreWaits(id, reason)
	}
	if s.link != nil {
		s.link.StoreWaits(id, reason)
	}
}

// StoreFailed implements objectd.Master. It informs the masters first, because failover must not
// wait for what OnStoreFailed writes.
func (s *System) StoreFailed(id chain.StoreID, err error) {
	switch {
	case s.Masters == nil:
	case store.IsRepairable(err):
		s.Masters.StoreDamaged(id, causeOf(err))
	default:
		s.Masters.StoreFailed(id, causeOf(err))
	}
	if s.link != nil {
		s.link.StoreLost(id, true, causeOf(err).Error())
	}
	s.cfg.OnStoreFailed(id, err)
}

// causeOf unwraps the cause of a store's failure. The status and the log already say which store
// failed.
func causeOf(err error) error {
	var failed *store.Error
	if errors.As(err, &failed) && failed.Kind == store.ErrFailed && failed.Err != nil {
		return failed.Err
	}
	return err
}

// chunks adapts the client to cluster.Chunks.
type chunks struct{ *client.Client }

var _ cluster.LocalDisks = chunks{}

// HasSlowDisk implements cluster.LocalDisks.
func (chunks) HasSlowDisk() bool { return vfs.HasSlowDisk() }

// Create implements cluster.Chunks.
func (c chunks) Create(ctx context.Context, h data.Header, avoid []chain.ChainID) (cluster.ChunkWriter, error) {
	w, err := c.Client.Create(ctx, h, avoid)
	if err != nil {
		return nil, err
	}
	return w, nil
}
