package wiring

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/client"
	"catena/objectd/disksort"
	"catena/objectd/expiry"
	"catena/objectd/gc"
	"catena/s3api/cluster"
	"catena/s3api/conversion"
)

func (s *System) newRemoval(inUse *cluster.InUse) (*gc.Worker, error) {
	c := s.cfg.Removal
	c.Index, c.Chunks, c.Lister, c.Tablets, c.DataChains = s.watchedIndex(), s.Client, lister{s.replicas}, s.tablets, s.dataChains
	if s.cfg.Network == nil { // inUse does not know the requests of other gateways
		c.InUse, c.NearlyFull = inUse, s.Node.NearlyFull
	}
	c.NearlyFullChains, c.Leaving, c.Idle = s.Node.NearlyFullChains, s.leavingCodes, s.Idle
	c.PrepareRemoval, c.Sort = s.Node.PrepareRemoval, s.Node.SortConfig
	c.Logger, c.Registry = s.cfg.Logger, s.cfg.Registerer
	return gc.New(c)
}

func (s *System) newExpiry() (*expiry.Worker, error) {
	c := s.cfg.Expiry
	c.Idle = s.Idle
	c.Index, c.Coding, c.Logger, c.Registry = s.watchedIndex(), s.Coding, s.cfg.Logger, s.cfg.Registerer
	c.Tablets = func() []chain.Tablet {
		if !s.VersionsAllowed() { // the tails of an older release do not know the queries
			return nil
		}
		return s.tablets()
	}
	return expiry.New(c)
}

// newConversion returns a worker with a backend of its own, and sets the parts that help it.
// A node may have no gateway, and clients must not use up the worker's memory.
func (s *System) newConversion(inUse *cluster.InUse) (*conversion.Worker, error) {
	own := s.cfg.Backend
	s.ConversionRoom = &conversion.Room{Map: s.replicas.Map, Disks: s.Node.AllDisks}
	own.AdmitFrame, own.AdmitRewrite, own.Logger = nil, s.ConversionRoom.Admit, s.cfg.Logger
	backend, err := s.newBackend(own, inUse)
	if err != nil {
		return nil, err
	}
	s.marker = &conversion.Marker{Store: backend, Coding: s.Coding, IsInCharge: s.marksVersions, Logger: cmp.Or(s.cfg.Logger, slog.New(slog.DiscardHandler))}
	s.marker.IsConverted = func(ctx context.Context, bucket string) bool {
		if m := s.Map(); m != nil && m.Feature < chain.FeatureLayouts { // an older release would keep the job
			return true
		}
		u, err := backend.UsageWithCoding(ctx, bucket)
		return err == nil && u.Coding.ToCode.Objects == 0
	}
	s.Leaver = s.newLeaver(backend)
	c := s.cfg.Conversion
	c.Backend, c.Logger, c.Registry = backend, s.cfg.Logger, s.cfg.Registerer
	c.Sort = func(scan func(func([]byte)) error, visit func([]byte) error) error {
		cfg := s.Node.SortConfig()
		cfg.Memory = disksort.DefaultMemory / 4 // each owner may have a sort
		return disksort.Each(cfg, scan, visit)
	}
	c.Tablets = func() []chain.Tablet {
		if !s.Coding().IsEnabled() {
			return nil
		}
		return s.tablets()
	}
	return conversion.New(c)
}

// marksVersions reports whether this process runs the jobs that mark versions for conversion. It is the one with the tail of the first tablet.
func (s *System) marksVersions() bool {
	m := s.replicas.Map()
	if m == nil || !m.Coding.IsEnabled() || m.Feature < chain.FeatureCapacity || len(m.Tablets) == 0 {
		return false
	}
	first := m.Chains[m.Tablets[0].Chain]
	return s.replicas.IsLocal(first.Tail().Store)
}

// askOwnerFor limits the time for a question of a store, which cannot stop meanwhile.
const askOwnerFor = 2 * time.Second

// isReferenced implements objectd.Config.IsReferenced.
func (s *System) isReferenced(h data.Header) (bool, error) { return s.askOwner(h, false) }

// hasRow implements objectd.Config.HasRow.
func (s *System) hasRow(h data.Header) (bool, error) { return s.askOwner(h, true) }

// askOwner asks the tablet of a chunk whether it is referenced.
func (s *System) askOwner(h data.Header, rowsOnly bool) (bool, error) {
	c := s.index.Load()
	if c == nil {
		return false, errNoMap
	}
	ctx, cancel := context.WithTimeout(context.Background(), askOwnerFor)
	defer cancel()
	q := tablet.Query{Bucket: h.Bucket, Key: h.Key, Ask: tablet.AskUnreferenced{Chunks: []chain.ChunkID{h.ID}, RowsOnly: rowsOnly}}
	res, err := c.Query(ctx, q.Owner(), q)
	if err == nil && res.Status != tablet.StatusOK {
		err = fmt.Errorf("owner of chunk %s: tablet returned %s", h.ID, res.Status)
	}
	return len(res.Unreferenced) == 0, err
}

// StartRemoval starts the workers for removal, expiry and conversion, if this process has stores. A gateway starts background encryption,
// and mends the rows of buckets.
func (s *System) StartRemoval() {
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	if s.Removal != nil {
		workers.Go(func() { s.Removal.Run(ctx) })
		workers.Go(func() { s.Expiry.Run(ctx) })
		workers.Go(func() { s.Conversion.Run(client.Avoiding(ctx, s.ConversionRoom.Crowded)) })
		workers.Go(func() { s.Leaver.Run(ctx) })
		workers.Go(func() { s.marker.Run(ctx) })
		workers.Go(func() { s.freeReleased(ctx) })
		workers.Go(func() {
			s.Idle.RunDailyCheck(ctx, func() time.Time { return time.UnixMilli(s.cfg.Clock.Now().WallMs) })
		})
	}
	if s.Backend != nil {
		workers.Go(func() { s.mendBuckets(ctx) })
	}
	if s.Backend != nil && s.cfg.Backend.Keys != nil {
		e := conversion.NewEncrypter(conversion.EncrypterConfig{
			Store: s.Backend, Eraser: s.Eraser, BytesPerSecond: s.cfg.Conversion.BytesPerSecond, Logger: s.cfg.Logger,
			Allowed: func() bool { return s.feature() >= chain.FeatureEncryption },
		})
		workers.Go(func() { e.Run(ctx) })
	}
	s.stopRemoval = func() { cancel(); workers.Wait() }
}

// StopRemoval stops the workers and waits for them.
func (s *System) StopRemoval() { s.stopRemoval() }

// tablets returns the tablets whose deleted objects this process removes. They are those whose tail it runs.
func (s *System) tablets() []chain.Tablet {
	m := s.replicas.Map()
	if m == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.Tablets), func(t chain.Tablet) bool {
		c := m.Chains[t.Chain]
		return !s.replicas.IsLocal(c.Tail().Store)
	})
}

// dataChains returns the chains that this process scans for orphans. They are those whose head it runs.
func (s *System) dataChains() []chain.ChainID {
	m := s.replicas.Map()
	if m == nil {
		return nil
	}
	var out []chain.ChainID
	for _, id := range slices.Sorted(maps.Keys(m.Chains)) {
		if c := m.Chains[id]; c.Kind.HasChunks() && s.replicas.IsLocal(c.Head().Store) {
			out = append(out, id)
		}
	}
	return out
}

// lister lists the chunks of a chain. It asks all replicas, because a failed seal can leave its
// chunk on only some of them. It includes lost chunks: if no object refers to one, its removal ends the loss.
type lister struct{ node replicas }

type listFunc func(context.Context, chain.ChainID, chain.ReplicaID, chain.ChunkID, int) ([]data.Header, bool, error)

// ListChunks implements gc.Lister.
func (l lister) ListChunks(ctx context.Context, c chain.ChainID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	m := l.node.Map()
	if m == nil {
		return nil, false, errNoMap
	}
	var union data.Union[chain.ReplicaID]
	for _, id := range m.Chains[c].Serving {
		for _, list := range [...]listFunc{l.node.ListChunks, l.node.LostChunks} {
			page, more, err := list(ctx, c, id, after, max)
			if err != nil {
				return nil, false, err
			}
			union.Add(id, page, more)
		}
	}
	chunks, more := union.Page()
	all := make([]data.Header, len(chunks))
	for i := range chunks {
		all[i] = chunks[i].Header
	}
	return slices.CompactFunc(all, func(a, b data.Header) bool { return a.ID == b.ID }), more, nil
}
