package operator

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/polled"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/export/stopped"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file heals lost objects from disks that were found after the cluster had gone on without them.
//
// Such a disk may belong to another history, so it never joins the cluster, and its rows are not used. Its chunks are safe to
// use: they never change, and no id is used twice. The disk is opened only for reading.

func init() { bind(adminapi.OpHeal, (*Operator).Heal) }

// healJob is the progress of a job. It is safe for concurrent use.
type healJob struct {
	mu       sync.Mutex
	progress adminapi.Heal
}

func newHealJobs() *polled.Jobs[*healJob] {
	return &polled.Jobs[*healJob]{Limit: 1, Wait: 2 * time.Second, Expiry: 30 * time.Second}
}

// update changes the progress, and returns the result.
func (j *healJob) update(change func(*adminapi.Heal)) adminapi.Heal {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.progress)
	return j.progress
}

// Heal handles adminapi.OpHeal.
func (o *Operator) Heal(ctx context.Context, in adminapi.HealRequest) (out adminapi.Heal, err error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return out, err
	}
	if in.Job == "" {
		job := &healJob{}
		in.Job, err = srv.heals.Start(srv.Context, job, func(ctx context.Context) {
			if err := srv.heal(ctx, in.Dirs, job); err != nil {
				job.update(func(h *adminapi.Heal) { h.Error = err.Error() })
			}
		})
		if err != nil {
			return out, &adminapi.Refusal{Reason: "this node is already healing objects from a disk: wait until that has ended, or 30 seconds if its command was interrupted"}
		}
		listener.CallOf(ctx).Info("healing lost objects from found disks", "dirs", in.Dirs)
	}
	job, isDone, err := srv.heals.Poll(ctx, in.Job)
	if err != nil {
		return out, &adminapi.Refusal{Reason: "this process does not run that job, perhaps because it has restarted: repeat the command"}
	}
	return job.update(func(h *adminapi.Heal) { h.Job, h.Done = in.Job, isDone }), nil
}

// heal tries to repair each lost version.
func (srv *Server) heal(ctx context.Context, dirs []string, job *healJob) error {
	// Only a store with a damaged index creates this folder.
	scratch := filepath.Join(os.TempDir(), "catena-found-"+rand.Text())
	defer os.RemoveAll(scratch)
	set, err := srv.openFound(ctx, dirs, scratch)
	if err != nil {
		return err
	}
	defer set.Close()
	chunks := set.Chunks(func(on chain.ChainID, id chain.ChunkID, p []byte, off uint32) bool {
		return srv.ReadCopy(ctx, on, id, p, off)
	})
	for at := (&adminapi.LostPosition{}); at != nil; {
		page, err := srv.lostObjects(ctx, *at)
		if err != nil {
			return err
		}
		for _, v := range page.Objects {
			err := srv.Backend.RepairFromChunks(ctx, v.Bucket, v.Key, v.Version, chunks)
			switch kind := objects.KindOf(err); {
			case err == nil:
				job.update(func(h *adminapi.Heal) { h.Healed++ })
			case errors.Is(err, cluster.ErrStillLost):
				job.update(func(h *adminapi.Heal) { h.StillLost++ })
			case errors.Is(err, cluster.ErrSuperseded), kind == objects.KindNoSuchVersion, kind == objects.KindNoSuchKey, kind == objects.KindDeleteMarker:
				// A client has replaced or deleted it meanwhile.
			default:
				return fmt.Errorf("heal %q in bucket %s: %w", v.Key, v.Bucket, err)
			}
		}
		at = page.Next
	}
	return nil
}

// openFound opens the stores of directories for reading. It fails unless all of them can be used.
func (srv *Server) openFound(ctx context.Context, dirs []string, scratch string) (*stopped.Set, error) {
	for _, dir := range dirs {
		record, ok := datadir.Peek([]string{dir})
		if ok && record.Cluster != srv.Identity.Record().Cluster {
			return nil, fmt.Errorf("%s belongs to another cluster, %.8s", dir, record.Cluster)
		}
	}
	set, err := stopped.Open(ctx, stopped.Config{Dirs: dirs, Scratch: scratch, ChunksOnly: true, Opening: func(string) {}})
	if errors.Is(err, stopped.ErrInUse) {
		return nil, errors.New("a server uses one of these directories: if it is this server, leave that directory out, because its chunks return by themselves; " +
			"otherwise stop that server")
	}
	if err != nil {
		return nil, fmt.Errorf("the server cannot read the directories, which must be on its host and readable for its user: %w", err)
	}
	for _, p := range set.Problems() {
		if p.IsUnusable {
			set.Close()
			return nil, fmt.Errorf("the server cannot read %s: %s", p.Dir, p.Detail)
		}
	}
	return set, nil
}
