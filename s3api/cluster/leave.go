package cluster

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file has the steps by which a code is left, which s3api/conversion schedules. See "Leaving a code" in chain/CODING.md.

// codeUserSteps keeps a page short, because each kind of row can make the tail read the others again.
const codeUserSteps = 4000

// CodeUsers returns a page of the rows of all buckets that name one of the codes. from is Next of the previous page, or nil.
func (c *Cluster) CodeUsers(ctx context.Context, codes []chain.Code, from []byte) (tablet.CodeUsersResult, error) {
	r, q := c.request("find rows of a code", "", ""), tablet.Query{Ask: tablet.AskCodeUsers{Codes: codes, MaxSteps: codeUserSteps}}
	q.Bucket, q.Key = chain.ParseOwnerKey(from)
	res, err := r.read(ctx, q)
	if err == nil {
		err = r.statusError(res.Status, objects.Condition{})
	}
	if err != nil {
		return tablet.CodeUsersResult{}, err
	}
	return *res.CodeUsers, nil
}

// FenceTablets adds a fence to all tablets. When it returns nil, each earlier command has committed or never will.
func (c *Cluster) FenceTablets(ctx context.Context, fence tablet.CodeFence) error {
	r := c.request("fence a code", "", "")
	for from := []byte(nil); ; {
		cmd := tablet.Command{Action: &fence}
		cmd.Bucket, cmd.Key = chain.ParseOwnerKey(from)
		a, err := r.send(ctx, cmd)
		if err == nil {
			err = r.statusError(a.Status, objects.Condition{})
		}
		if err != nil || len(a.End) == 0 {
			return err
		}
		from = a.End
	}
}

// LeaveCode makes a version wait for what its bucket gives now, in place of a code that is being left. It does nothing if the version is gone.
func (c *Cluster) LeaveCode(ctx context.Context, bucket string, v tablet.NamedVersion) error {
	r := c.request("leave code", bucket, v.Key)
	ref, err := r.lookup(ctx)
	if err != nil {
		return err
	}
	class := ""
	if ref.coding.Default == tablet.DefaultReplicated { // the version was coded because its class asked for that
		class = tablet.ClassCoded
	}
	r.chooseCode(ref, class)
	a, err := r.command(ctx, ref, 0, &tablet.SetCode{Version: v.VersionID, Kept: v.Kept, IfRev: v.Rev, Code: r.code, MinCoded: r.minCoded})
	if err != nil || hasChanged(a.Status) {
		return err
	}
	return r.statusError(a.Status, objects.Condition{})
}

// ForgetCodes makes a bucket follow the cluster's code if its own is being left.
func (c *Cluster) ForgetCodes(ctx context.Context, bucket string) error {
	return c.request("leave code", bucket, "").changeRecord(ctx, func(rec *tablet.Record) error {
		if c.cfg.Coding().IsLeaving(rec.Coding.Code) {
			rec.Coding.Code = chain.Code{}
		}
		return nil
	})
}
