package cluster

import (
	"context"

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

// ScanRecords implements objects.Records.
func (c *Cluster) ScanRecords(ctx context.Context, prefix, after string) ([]objects.Record, bool, error) {
	if !c.cfg.AccountsAllowed() { // the tail may not know the query
		return nil, false, nil
	}
	r := c.request("scan records", "", prefix)
	res, err := r.read(ctx, tablet.Query{Key: tablet.IdentitiesKey, Ask: tablet.AskIdentities{Prefix: prefix, After: after}})
	if err != nil {
		return nil, false, err
	}
	return res.Identities, res.More, r.statusError(res.Status, objects.Condition{})
}

// CommitRecords implements objects.Records.
func (c *Cluster) CommitRecords(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	r := c.request("commit records", "", expect.Name)
	if err := r.requireAccounts(); err != nil {
		return err
	}
	a, err := r.send(ctx, tablet.Command{Key: tablet.IdentitiesKey, Action: &tablet.SetIdentities{Expect: expect, Changes: changes}})
	switch {
	case err != nil:
		return err
	case a.Status == tablet.CompareFailed:
		return r.fail(objects.KindConflict, "the record has changed", nil)
	}
	return r.statusError(a.Status, objects.Condition{})
}
