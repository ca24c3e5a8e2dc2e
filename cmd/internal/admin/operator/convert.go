package operator

import (
	"context"
	"time"

	"catena/chain/lifecycle"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

func init() { bind(adminapi.OpConvert, (*Operator).Convert) }

// A request marks pages of convertPage versions until convertStep has passed. One page must fit into the time limit of a request,
// even on slow disks. Shorter steps would send more requests than the API's replay protection can remember.
const (
	convertPage = 256
	convertStep = 2 * time.Second
)

// Convert handles adminapi.OpConvert.
func (o *Operator) Convert(ctx context.Context, in adminapi.ConvertRequest) (adminapi.Conversion, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.Conversion{}, err
	}
	if in.To == tablet.ClassCopies || in.To == tablet.ClassReplicated && !srv.Coding().IsStandard {
		if err := checkNoMarkJob(ctx, srv.Backend, in.Bucket); err != nil {
			return adminapi.Conversion{}, err
		}
	}
	out, err := MarkVersions(ctx, srv.Backend, in, convertPage, convertStep)
	if out.Marked.Objects > 0 { // even if the request has failed afterwards
		listener.CallOf(ctx).Info("versions marked for conversion", "bucket", in.Bucket, "prefix", in.Prefix, "class", in.To,
			"versions", out.Marked.Objects, "bytes", out.Marked.Bytes)
	}
	return out, err
}

// MarkVersions marks pages until step has passed, and at least one. After an error, the result counts the versions that are known to be marked.
func MarkVersions(ctx context.Context, b *cluster.Cluster, in adminapi.ConvertRequest, pageSize int, step time.Duration) (out adminapi.Conversion, err error) {
	code, err := b.CodeFor(ctx, in.Bucket, in.Class())
	if err != nil {
		return out, bucketError(err)
	}
	out.Replicates = code.IsZero()
	if out.Replicates {
		if out.OpposingRules, err = opposingRules(ctx, b, in); err != nil {
			return out, bucketError(err)
		}
	}
	list := objects.ListVersions{Bucket: in.Bucket, Prefix: in.Prefix, AfterKey: in.After, AfterVersion: in.AfterVersion, Max: pageSize}
	for began := time.Now(); ; list.AfterKey, list.AfterVersion = out.After, out.AfterVersion {
		page, err := b.MarkVersions(ctx, list, in.Class())
		out.Marked.Add(adminapi.Tally(page.Marked))
		out.Unchanged.Add(adminapi.Tally(page.Unchanged))
		out.Small.Add(adminapi.Tally(page.Small))
		if out.After, out.AfterVersion = page.NextKey, page.NextVersion; err != nil || out.After == "" || time.Since(began) >= step {
			return out, bucketError(err)
		}
	}
}

// opposingRules returns the IDs of the lifecycle rules that may undo a request for copies.
func opposingRules(ctx context.Context, b *cluster.Cluster, in adminapi.ConvertRequest) ([]string, error) {
	setting, err := b.Setting(ctx, in.Bucket, lifecycle.SettingName)
	if err != nil || len(setting.Value) == 0 {
		return nil, err
	}
	config, err := lifecycle.Decode(setting.Value)
	if err != nil {
		return nil, err
	}
	return lifecycle.TransitionsUnder(config.Rules, in.Prefix), nil
}
