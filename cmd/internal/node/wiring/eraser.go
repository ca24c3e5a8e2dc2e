package wiring

import (
	"context"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/objectd"
	"catena/objectd/gc"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

const (
	// askStoresFor limits the time for which the eraser waits for a node's answer.
	askStoresFor = 3 * time.Second
	uploadsPage  = 1000
)

// eraser implements conversion.Eraser.
type eraser struct {
	s *System
	// releases only reads. It covers all tablets, unlike System.Removal.
	releases *gc.Worker
}

func (s *System) newEraser() (conversion.Eraser, error) {
	c := s.cfg.Removal
	c.Index, c.Chunks = s.Client, s.Client
	c.Tablets = func() []chain.Tablet { return s.Map().Tablets }
	releases, err := gc.New(c)
	return eraser{s, releases}, err
}

// Uploads implements conversion.Eraser.
func (e eraser) Uploads(ctx context.Context, bucket string) ([]conversion.Wait, error) {
	for listed, err := range objects.AllUploads(ctx, e.s.Backend, objects.ListUploads{Bucket: bucket, Max: uploadsPage}) {
		if err != nil {
			return nil, err
		}
		// The listing does not show the encryption. Backend.Upload would count as the start of a part, and keep the upload from expiring.
		parts, err := e.s.Backend.ListParts(ctx, objects.ListParts{Bucket: bucket, Key: listed.Key, UploadID: listed.ID, Max: 1})
		if objects.KindOf(err) == objects.KindNoSuchUpload {
			continue
		}
		if err != nil {
			return nil, err
		}
		if u := parts.Upload; u.Meta.Encryption.Mode == objects.Unencrypted {
			return []conversion.Wait{uploadWait(u)}, nil
		}
	}
	return nil, nil
}

// bucketID returns the id of a bucket. After it has succeeded, the process has a map.
func (e eraser) bucketID(ctx context.Context, bucket string) (chain.BucketID, error) {
	if e.s.Map() == nil {
		return chain.BucketID{}, errNoMap
	}
	ids, err := e.s.Backend.AllBucketIDs(ctx)
	id, exists := ids[bucket]
	if err == nil && !exists {
		err = &objects.Error{Kind: objects.KindNoSuchBucket, Op: "erase plaintext", Bucket: bucket}
	}
	return id, err
}

// TabletTime implements conversion.Eraser.
func (e eraser) TabletTime(ctx context.Context, bucket string) (int64, error) {
	id, err := e.bucketID(ctx, bucket)
	if err != nil {
		return 0, err
	}
	return e.releases.BucketTime(ctx, id)
}

// Releases implements conversion.Eraser.
func (e eraser) Releases(ctx context.Context, bucket string, upTo int64) ([]conversion.Wait, error) {
	id, err := e.bucketID(ctx, bucket)
	if err != nil {
		return nil, err
	}
	found, err := e.releases.HasRelease(ctx, id, upTo)
	if err != nil || !found {
		return nil, err
	}
	return []conversion.Wait{releaseWait(e.releases.ReleasedBy(upTo), time.Now())}, nil
}

// Leftovers implements conversion.Eraser.
func (e eraser) Leftovers(ctx context.Context, task *conversion.StoreTask, upTo int64) ([]conversion.Wait, error) {
	id, err := e.bucketID(ctx, task.Bucket)
	if err != nil {
		return nil, err
	}
	return e.askStores(ctx, task, &objectd.LeftoverCheck{Bucket: id, Before: upTo + 1, MapVersion: e.s.Map().Version})
}

// Erase implements conversion.Eraser.
func (e eraser) Erase(ctx context.Context, task *conversion.StoreTask) ([]conversion.Wait, error) {
	return e.askStores(ctx, task, nil)
}

// IsEncrypted implements conversion.Eraser.
func (e eraser) IsEncrypted(ctx context.Context, bucket, key, version string) (bool, error) {
	return e.s.Backend.IsEncrypted(ctx, bucket, key, version)
}

// nodeReply is a node's answer to an objectd.EraseRequest.
type nodeReply struct {
	states []objectd.EraseState
	err    error
}

// askStores sends a task to the stores. Each store of the map must report once that it is done, unless it was replaced: silence proves nothing.
func (e eraser) askStores(ctx context.Context, task *conversion.StoreTask, check *objectd.LeftoverCheck) (waits []conversion.Wait, err error) {
	m := e.s.Map()
	if m == nil {
		return nil, errNoMap
	}
	stores := slices.DeleteFunc(slices.Clone(m.Stores), func(s chain.Store) bool {
		return s.State == chain.StoreReplaced || slices.Contains(task.Done, s.ID)
	})
	q := objectd.EraseRequest{Bucket: task.Bucket, Job: task.ID, Leftovers: check, Skip: task.Done}
	replies := e.askNodes(ctx, stores, q)
	for _, s := range stores {
		reply := replies[s.Node]
		if reply.err != nil {
			waits = append(waits, hostWait(m, s.Node, reply.err))
			continue
		}
		state := objectd.EraseState{Store: s.ID, Reason: objectd.EraseFailed, Detail: "it is missing"}
		if i := slices.IndexFunc(reply.states, func(st objectd.EraseState) bool { return st.Store == s.ID }); i >= 0 {
			state = reply.states[i]
		}
		if state.Reason == objectd.EraseOrphan && q.Leftovers != nil {
			state.Until = e.removeOrphans(q.Leftovers.Before)
		}
		if state.Reason == objectd.EraseDone {
			task.Done = append(task.Done, s.ID)
		} else {
			waits = append(waits, storeWait(m, s, state, e.s.cfg.QuarantineGrace))
		}
	}
	return withoutRepeats(waits), nil
}

// askNodes returns the replies of the nodes of some stores.
func (e eraser) askNodes(ctx context.Context, stores []chain.Store, q objectd.EraseRequest) map[chain.NodeID]*nodeReply {
	ctx, cancel := context.WithTimeout(ctx, askStoresFor)
	defer cancel()
	replies := map[chain.NodeID]*nodeReply{}
	var calls sync.WaitGroup
	for _, s := range stores {
		if replies[s.Node] != nil {
			continue
		}
		reply := &nodeReply{}
		replies[s.Node] = reply
		if e.s.router == nil {
			reply.states = e.s.Node.Erase(q)
		} else {
			calls.Go(func() { reply.states, reply.err = e.s.router.Erase(ctx, s.Node, q) })
		}
	}
	calls.Wait()
	return replies
}

// removeOrphans returns when the orphans up to a stamp are gone at the latest. A single process need not wait for those of earlier ones.
func (e eraser) removeOrphans(stamp int64) time.Time {
	if e.s.cfg.Network == nil {
		e.s.Removal.RequestEarlierScan()
	}
	return e.releases.OrphansRemovedBy(stamp)
}
