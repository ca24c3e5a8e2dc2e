package cluster

import (
	"context"
	"errors"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// requireAccounts returns an error unless the cluster's feature level allows users and policies.
func (r *request) requireAccounts() error {
	if r.c.cfg.AccountsAllowed() {
		return nil
	}
	return r.fail(objects.KindNeedsUpgrade, "", nil)
}

var errInvalidQuery = errors.New("tablet refused malformed query")

// isOlderTail reports whether a query failed because the tail runs a release without the feature. Only that proves that the
// feature's rows do not exist. A low feature level alone does not, because this gateway's map may be stale.
func isOlderTail(err error, allowed func() bool) bool {
	return errors.Is(err, errInvalidQuery) && !allowed()
}

// ScanRecords implements objects.Records.
func (c *Cluster) ScanRecords(ctx context.Context, prefix, after string) ([]objects.Record, bool, error) {
	r := c.request("scan records", "", prefix)
	res, err := r.read(ctx, tablet.Query{Key: tablet.IdentitiesKey, Ask: tablet.AskIdentities{Prefix: prefix, After: after}})
	if isOlderTail(err, c.cfg.AccountsAllowed) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	return res.Identities, res.More, r.statusError(res.Status, objects.Condition{})
}

// CommitRecords implements objects.Records.
func (c *Cluster) CommitRecords(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	return c.commitRecords(ctx, &tablet.SetIdentities{Expect: expect, Changes: changes})
}

// CommitRecordsInReserve implements objects.Records.
func (c *Cluster) CommitRecordsInReserve(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	return c.commitRecords(ctx, &tablet.SetIdentities{Expect: expect, Changes: changes, UseReserve: true})
}

func (c *Cluster) commitRecords(ctx context.Context, set *tablet.SetIdentities) error {
	r := c.request("commit records", "", set.Expect.Name)
	if err := r.requireAccounts(); err != nil {
		return err
	}
	a, err := r.send(ctx, tablet.Command{Key: tablet.IdentitiesKey, Action: set})
	switch {
	case err != nil:
		return err
	case a.Status == tablet.CompareFailed:
		return r.fail(objects.KindConflict, "the record has changed", nil)
	}
	return r.statusError(a.Status, objects.Condition{})
}
