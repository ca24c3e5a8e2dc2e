package native

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/s3api/cluster"
)

// This file repairs the copies that another Catena cannot read. The target names the damaged ranges, and gets only those bytes. The
// copy keeps its identity and its lock.

// repairCopies repairs the copies that the target lists as lost, or that the task names as damaged. It clears those marks, unless
// the copy cannot be repaired in place and must be sent again whole.
func (k *keySync) repairCopies(ctx context.Context, wanted, copies []plan.Version) error {
	for i, there := range copies {
		isReported := slices.Contains(k.Damaged, there.ID)
		if !there.IsLost && !isReported {
			continue
		}
		at := slices.IndexFunc(wanted, func(v plan.Version) bool {
			return v.ID == there.ID && v.ETag == there.ETag && v.Modified.Equal(there.Modified)
		})
		if at < 0 {
			continue
		}
		sent, err := k.sendDamaged(ctx, wanted[at])
		isRefused := errors.Is(err, imports.ErrMismatch)
		// `verify --data` has seen wrong bytes, but the target finds no damage or refuses the right ones.
		isUnrepairable := isReported && (isRefused || err == nil && sent == 0)
		if errors.Is(err, errBeyondRepair) || isUnrepairable {
			continue
		}
		if isRefused {
			err = fmt.Errorf("%w: its copy is damaged, and `catena replicate verify --data` replaces it: %w", imports.ErrUnacceptable, err)
		}
		copies[i].IsLost = false
		k.Damaged = slices.DeleteFunc(slices.Clone(k.Damaged), func(id string) bool { return id == there.ID })
		if err := k.classify(there, err); err != nil {
			return err
		}
	}
	return nil
}

var errBeyondRepair = errors.New("the target cannot repair the copy in place")

// sendDamaged sends the blobs of a version that the target has found damaged, and returns their number.
func (k *keySync) sendDamaged(ctx context.Context, v plan.Version) (sent int, err error) {
	o, err := k.Source.Open(ctx, v)
	if err != nil {
		return 0, err
	}
	defer o.Close()
	for d, err := range cluster.Damages(func(offset int64) (cluster.Damage, error) { return k.Peer.NextDamage(ctx, v.Key, v.ID, offset) }) {
		if err != nil {
			return sent, err
		}
		if d.IsBeyondRepair || d.Size > o.Size-d.Offset { // the latter concerns an earlier null version
			return sent, errBeyondRepair
		}
		err := k.Streams.Do(ctx, d.Size, func() error {
			body, err := o.Range(ctx, d.Offset, d.Size)
			if err != nil {
				return err
			}
			defer body.Close()
			return k.Peer.Write(func(r *imports.Run) error { return r.Repair(ctx, v.Key, v.ID, d.Offset, d.Size, body) })
		})
		if err != nil {
			return sent, err
		}
		k.work.Bytes += d.Size
		sent++
	}
	k.work.Objects += int64(min(sent, 1))
	return sent, nil
}
