package replicate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"catena/chain/tablet"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
)

// This file implements `catena replicate verify`. Unlike a routine comparison, it inspects the metadata, tags and locks of each
// key, and with --data its bytes. It lists each difference, and has it copied again.

// verification is the state of one such job.
type verification struct {
	*job
	feed tablet.FeedID
	// resyncOnce calls requestResync for the first difference.
	resyncOnce func() error
}

func (j *job) verify(ctx context.Context) error {
	feed, err := j.feed(ctx)
	if err != nil {
		return fmt.Errorf("the bucket %s: %w", j.Bucket, err)
	}
	v := &verification{job: j, feed: feed}
	v.resyncOnce = sync.OnceValue(func() error { return v.requestResync(ctx) })
	if err := j.eachKey(ctx, v.verifyKey); err != nil {
		return err
	}
	return j.addHealth(ctx)
}

// requestResync starts a deep comparison, which finds the same differences and queues their keys. A first copy that is under way
// does that anyway.
func (v *verification) requestResync(ctx context.Context) error {
	p, err := v.service.changeProgress(ctx, v.ID, func(p *progress) error {
		if p.ResyncReason != resyncFirstCopy {
			p.restartResync(resyncLost, deep)
		}
		return nil
	})
	if err != nil {
		return local.Error{Cause: err}
	}
	if p.ResyncReason != resyncLost {
		return nil
	}
	v.locked(func() { v.wantsComparison = true }) // it starts at once if this gateway is the coordinator
	return v.announceResync(ctx)
}

func (v *verification) verifyKey(ctx context.Context, pair plan.Pair) error {
	hasExtraVersions := len(pair.Source) == 0 || len(v.extraVersionIDs(pair)) > 0
	f, err := v.comparePair(ctx, pair, hasExtraVersions)
	if err != nil {
		return err
	}
	switch {
	case f.isUnexplained():
		v.addFinding(&v.state.Found, pair.Key, f.difference)
		return v.resyncOnce()
	case f.state == keyFailed:
		v.addFinding(&v.state.Failed, pair.Key, f.difference)
		return nil
	case f.state == keyPending:
		v.update(func(s *adminapi.ReplicationJob) { s.Pending++ })
		return nil
	case v.request.Data:
		isEqual, err := v.verifyData(ctx, pair)
		if !isEqual {
			return err
		}
	}
	if hasExtraVersions && !v.Prune {
		v.update(func(s *adminapi.ReplicationJob) { s.OnlyThere++ })
	}
	return nil
}

// comparePair asks the target about a key whose listings may differ. Versions that only the target has count as a difference only
// at a standby, which is pruned.
func (v *verification) comparePair(ctx context.Context, pair plan.Pair, hasExtraVersions bool) (keyDiff, error) {
	if v.remote.MayDiffer(pair, remote.Depth{IsDeep: true}) {
		return v.compareKey(ctx, v.feed, pair.Key, v.remote.Inspect)
	}
	if hasExtraVersions && v.Prune {
		return v.compareKey(ctx, v.feed, pair.Key, v.inspectExtraVersions)
	}
	return keyDiff{}, nil
}

// inspectExtraVersions is an inspector for the versions that only the target has.
func (v *verification) inspectExtraVersions(ctx context.Context, key string, versions []plan.Version) (string, error) {
	pair := plan.Pair{Key: key, Source: versions}
	for there, err := range v.remote.List(ctx, key, "", remote.Depth{}) {
		if err != nil {
			return "", err
		}
		if there.Key != key {
			break
		}
		pair.Target = append(pair.Target, there)
	}
	ids := v.extraVersionIDs(pair)
	if len(ids) == 0 {
		return "", nil
	}
	return "only the target has " + phrase.CountText(int64(len(ids)), "version", "versions") + " of it", nil
}

// verifyData compares the bytes of a key's copies, and replaces those that differ. It does so itself, since no comparison would
// find them.
func (v *verification) verifyData(ctx context.Context, pair plan.Pair) (isEqual bool, _ error) {
	repair, reason := remote.Task{Key: pair.Key}, ""
	for _, version := range v.remote.CopiedVersions(pair.Source) {
		difference, err := v.compareBytes(ctx, version)
		if difference == "" && err == nil {
			continue
		}
		isUnchanged, checkErr := v.isUnchanged(ctx, version)
		switch {
		case checkErr != nil:
			return false, checkErr
		case !isUnchanged:
			v.update(func(s *adminapi.ReplicationJob) { s.Pending++ })
			return false, nil
		case err != nil:
			return false, err
		}
		repair.Damaged, reason = append(repair.Damaged, version.ID), difference
	}
	if reason == "" {
		return true, nil
	}
	if err := v.sync(ctx, repair, trigger{}); err != nil {
		reason += ", and it could not be copied again: " + redact(err, v.secret())
	}
	v.addFinding(&v.state.Found, pair.Key, reason)
	return false, nil
}

// isUnchanged reports whether a version is still as it was listed, and its key has no change row. Otherwise a difference proves
// nothing.
func (v *verification) isUnchanged(ctx context.Context, version plan.Version) (bool, error) {
	state, _, err := v.service.keyStateOf(ctx, v.feed, version.Key)
	if err != nil {
		return false, local.Error{Cause: err}
	}
	versions, err := v.versions(ctx, version.Key)
	isSame := func(now plan.Version) bool { return isSameVersion(now, version) }
	return state == keyIdle && slices.ContainsFunc(v.remote.CopiedVersions(versions), isSame), err
}

// compareBytes returns how the bytes of a copy differ, or "".
func (v *verification) compareBytes(ctx context.Context, version plan.Version) (string, error) {
	o, err := v.source.Open(ctx, version)
	if err != nil {
		return "", err
	}
	defer o.Close()
	here, err := digest(o.Range(ctx, 0, o.Size))
	if err != nil {
		return "", err
	}
	_, body, err := v.remote.Open(ctx, version)
	there, err := digest(body, err)
	if errors.Is(err, remote.ErrDamaged) {
		return "its copy is damaged", nil
	}
	if err != nil {
		return "", fmt.Errorf("read its copy: %w", err)
	}
	v.update(func(s *adminapi.ReplicationJob) { s.Bytes += o.Size })
	if !bytes.Equal(here, there) {
		return "its bytes differ", nil
	}
	return "", nil
}

// digest reads and closes a body, unless opening it has failed.
func digest(body io.ReadCloser, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	_, err = io.Copy(hash, body)
	return hash.Sum(nil), errors.Join(err, body.Close())
}
