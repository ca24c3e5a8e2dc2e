package standby

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// parallel is the number of buckets or keys that are changed at once, so that they share syncs.
const parallel = 32

// eachReplicaChange changes the record of each bucket that isWanted selects, or of all if that is nil. It skips buckets that are
// deleted meanwhile. An error ends the work on only its own bucket.
func (s *Service) eachReplicaChange(ctx context.Context, isWanted func(tablet.Migration) bool, change func(*tablet.Record) error) error {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(parallel)
	for name, listed := range records {
		if isWanted != nil && !isWanted(listed.Migration) {
			continue
		}
		g.Go(func() error {
			err := s.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) error {
				if isWanted != nil && !isWanted(rec.Migration) {
					return nil
				}
				return change(rec)
			})
			if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
				return fmt.Errorf("bucket %s: %w", name, err)
			}
			return nil
		})
	}
	return g.Wait()
}
