package replicate

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/rule"
)

// This file stores replications. Each is an entry of the registry (package events/registry) in the system tablet, with the target's
// secret key sealed.

// The namespaces of the registry. Entries are named by the id of their replication.
const (
	replicationSpace = "copy"
	progressSpace    = "copy-progress"
	writerSpace      = "copy-writer"
)

// heldRecoveryID is a recovery id that no cluster has. A replication sends only while its stored recovery id equals the cluster's.
// So storing this one holds the replication: it sends nothing until an operator agrees. See Service.isHeld.
const heldRecoveryID = "older state"

// storedReplication is a replication with its entry in the registry.
type storedReplication struct {
	rule.Replication
	entry registry.Entry
	// err is set if the entry cannot be decoded or unsealed. Replication may then have only its id.
	err error
}

func decodeReplication(e registry.Entry) storedReplication {
	r := storedReplication{entry: e, err: e.Err}
	if err := json.Unmarshal(e.Public, &r.Replication); err != nil && r.err == nil {
		r.err = fmt.Errorf("its record is damaged: %w", err)
	}
	r.ID = e.Name
	return r
}

func (r *storedReplication) secret() string { return string(r.entry.Secret) }

// idOf returns the id of a replication. It is a UUID that derives from the bucket and the target, so concurrent requests add only
// one.
func idOf(bucket chain.BucketID, t *rule.Target) string {
	sum := sha256.Sum256([]byte(bucket.String() + t.URL()))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80 // version 8 and its variant
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

func (s *Service) bucketOf(r *rule.Replication) local.Bucket {
	return local.Bucket{Backend: s.cfg.Backend, Name: r.Bucket, ID: r.BucketID}
}

// readReplication returns nil if there is no such replication.
func (s *Service) readReplication(ctx context.Context, id string) (*storedReplication, error) {
	e, err := s.cfg.Registry.Get(ctx, replicationSpace, id)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return new(decodeReplication(e)), nil
}

// readReplications returns the replications of a bucket, or of all, sorted by bucket and target.
func (s *Service) readReplications(ctx context.Context, bucket string) ([]storedReplication, error) {
	if !s.cfg.Allowed() {
		return nil, nil
	}
	entries, err := s.cfg.Registry.List(ctx, replicationSpace)
	if err != nil {
		return nil, err
	}
	var records []storedReplication
	for _, e := range entries {
		if r := decodeReplication(e); bucket == "" || r.Bucket == bucket {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b storedReplication) int {
		return strings.Compare(a.Bucket+" "+a.Target.URL(), b.Bucket+" "+b.Target.URL())
	})
	return records, nil
}

// find returns the replication of a bucket with an id, ARN, URL or endpoint. name may be empty if there is only one.
func (s *Service) find(ctx context.Context, bucket, name string) (storedReplication, error) {
	if !s.cfg.Allowed() {
		return storedReplication{}, refusal(registry.ErrNeedsUpgrade)
	}
	records, err := s.readReplications(ctx, "")
	if err != nil {
		return storedReplication{}, err
	}
	if endpoint, targetBucket, err := rule.ParseURL(name); err == nil {
		name = strings.TrimSuffix(endpoint+"/"+targetBucket, "/")
	}
	records = slices.DeleteFunc(records, func(r storedReplication) bool {
		isNamed := slices.Contains([]string{"", r.ID, r.ARN(), r.Target.URL(), r.Target.Endpoint}, name)
		return (r.Bucket != bucket || !isNamed) && r.ID != name // a damaged record has only its id
	})
	switch len(records) {
	case 0:
		return storedReplication{}, errNoReplication(bucket)
	case 1:
		return records[0], nil
	}
	reason := fmt.Sprintf("the bucket %s has %d such targets; name one:", bucket, len(records))
	for _, r := range records {
		reason += "\n  --to " + r.Target.URL()
	}
	return storedReplication{}, &adminapi.Refusal{Reason: reason, Cause: adminapi.CauseSeveralTargets}
}

func errNoReplication(bucket string) error {
	return &adminapi.Refusal{Reason: "the bucket " + bucket + " has no such target; `catena replicate list` shows all", Cause: adminapi.CauseNoReplication}
}

func refusal(cause error) error { return &adminapi.Refusal{Reason: cause.Error()} }

// changeReplication changes a replication that exists.
func (s *Service) changeReplication(ctx context.Context, of *storedReplication, change func(*rule.Replication) error) error {
	return s.cfg.Registry.Update(ctx, replicationSpace, of.ID, func(old *registry.Entry) (*registry.Entry, error) {
		if old == nil {
			return nil, errNoReplication(of.Bucket)
		}
		r := decodeReplication(*old)
		if r.err != nil {
			return nil, refusal(fmt.Errorf("%w; add the target again, or remove it", r.err))
		}
		if err := change(&r.Replication); err != nil {
			return nil, err
		}
		public, err := json.Marshal(r.Replication)
		return &registry.Entry{Public: public, Secret: old.Secret}, err
	})
}

// holdAll holds all replications, because this cluster has been rolled back to an older state.
func (s *Service) holdAll(ctx context.Context) error {
	records, err := s.readReplications(ctx, "")
	if err != nil {
		return err
	}
	for _, r := range records {
		if r.err != nil { // it cannot run, and Put holds a replication that replaces an unreadable one
			continue
		}
		err := s.changeReplication(ctx, &r, func(r *rule.Replication) error {
			r.RecoveryID, r.HoldReason = heldRecoveryID, rule.HoldReason{} // the zero reason stands for a recovery
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
