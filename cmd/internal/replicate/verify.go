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
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate/plan"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
)

// verification compares both sides as closely as it can. What differs is copied again.
type verification struct {
	*job
	feed tablet.FeedID
	// noteLoss records the gap for the first difference.
	noteLoss func() error
}

func (j *job) verify(ctx context.Context) error {
	feed, err := j.feed(ctx)
	if err != nil {
		return fmt.Errorf("the bucket %s: %w", j.Bucket, err)
	}
	v := &verification{job: j, feed: feed}
	v.noteLoss = sync.OnceValue(func() error { return v.requestRepair(ctx) })
	return j.eachKey(ctx, v.verifyKey)
}

// requestRepair records a gap, which a comparison of the same depth closes.
func (v *verification) requestRepair(ctx context.Context) error {
	p, err := v.service.changeProgress(ctx, v.ID, func(p *progress) error {
		if p.Gap != gapFirstCopy {
			p.restart(gapLost, true)
		}
		return nil
	})
	if err != nil {
		return local.Error{Cause: err}
	}
	if p.Gap != gapLost {
		return nil
	}
	v.with(func() { v.wantsComparison = true }) // it starts at once if this gateway is in charge
	return v.reportLoss(ctx)
}

func (v *verification) verifyKey(ctx context.Context, pair plan.Pair) error {
	if len(pair.Source) == 0 {
		v.note(func(s *adminapi.ReplicationJob) { s.OnlyThere++ })
		return nil
	}
	var f finding
	if v.store.Screen(pair, remote.Scrutiny{IsDeep: true}) {
		var err error
		if f, err = v.examine(ctx, v.feed, pair.Key); err != nil {
			return err
		}
	}
	switch {
	case f.isLoss():
		v.list(&v.state.Found, pair.Key, f.difference)
		return v.noteLoss()
	case f.state == keyFailed:
		v.list(&v.state.Failed, pair.Key, f.difference)
	case f.state == keyPending:
		v.note(func(s *adminapi.ReplicationJob) { s.Pending++ })
	case v.request.Data:
		return v.verifyData(ctx, pair)
	}
	return nil
}

// verifyData compares the bytes of a key's copies, and replaces those that differ. No listing would show them to a comparison.
func (v *verification) verifyData(ctx context.Context, pair plan.Pair) error {
	repair, reason := remote.Task{Key: pair.Key}, ""
	for _, version := range v.store.Copies(pair.Source) {
		difference, err := v.compareBytes(ctx, version)
		if difference == "" && err == nil {
			continue
		}
		isUnchanged, checkErr := v.isUnchanged(ctx, version)
		switch {
		case checkErr != nil:
			return checkErr
		case !isUnchanged:
			v.note(func(s *adminapi.ReplicationJob) { s.Pending++ })
			return nil
		case err != nil:
			return err
		}
		repair.Damaged, reason = append(repair.Damaged, version.ID), difference
	}
	if reason == "" {
		return nil
	}
	if err := v.sync(ctx, repair); err != nil {
		reason += ", and it could not be copied again: " + scrub(err, v.secret())
	}
	v.list(&v.state.Found, pair.Key, reason)
	return nil
}

// isUnchanged reports whether a version still is one to copy, and its key has no change row.
func (v *verification) isUnchanged(ctx context.Context, version plan.Version) (bool, error) {
	state, _, err := v.service.stateOf(ctx, v.feed, version.Key)
	if err != nil {
		return false, local.Error{Cause: err}
	}
	versions, err := v.versions(ctx, version.Key)
	isSame := func(now plan.Version) bool { return isSameVersion(now, version) }
	return state == keySettled && slices.ContainsFunc(v.store.Copies(versions), isSame), err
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
	_, body, err := v.store.Open(ctx, version)
	there, err := digest(body, err)
	if err != nil {
		return "", fmt.Errorf("read its copy: %w", err)
	}
	v.note(func(s *adminapi.ReplicationJob) { s.Bytes += o.Size })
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
