package wiring

import (
	"cmp"
	"context"
	"time"

	"catena/chain"
	"catena/objectd/fsck"
	"catena/objectd/scrub"
)

// NewFsck returns a check of the whole cluster. It sets Cluster, Sort and Now of the configuration.
func (s *System) NewFsck(cfg fsck.Config) (*fsck.Checker, error) {
	if s.index.Load() == nil { // the scrub starts before s.replicas is set
		return nil, errNoMap
	}
	cfg.Cluster, cfg.Now = s.replicas, func() time.Time { return time.UnixMilli(s.cfg.Clock.Now().WallMs) }
	if s.Node != nil {
		cfg.Sort = s.Node.SortConfig()
	}
	return fsck.New(cfg)
}

// compareReplicas is the scrub's check of the index chains with a member on a store.
func (s *System) compareReplicas(ctx context.Context, store chain.StoreID, pace scrub.Pace) (res scrub.Result, err error) {
	check, err := s.NewFsck(fsck.Config{})
	if err == nil {
		status := s.Node.ScrubStatus()[store]
		since := cmp.Or(status.Began, status.LastBegan, time.Now()) // a retry belongs to the last pass
		res.Repaired, res.Damaged, err = check.Reconcile(ctx, store, since, pace)
	}
	return res, err
}

// decodeRows is the scrub's check of the tablets whose tail is on a store.
func (s *System) decodeRows(ctx context.Context, store chain.StoreID, pace scrub.Pace) (res scrub.Result, err error) {
	check, err := s.NewFsck(fsck.Config{})
	if err == nil {
		res.Damaged, err = check.FindMalformed(ctx, store, pace)
	}
	return res, err
}
