package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// This file has the settings of buckets for erasure coding, and the counts of their objects. Only a gateway can read them.

func init() { bind(adminapi.OpBucketCoding, (*Operator).BucketCoding) }

// codedCountTimeout is how long a response waits for the counts. It must also arrive while tablets are down.
const codedCountTimeout = time.Second

func codedObjectsOf(u tablet.CodingUsage) *adminapi.CodedObjects {
	return &adminapi.CodedObjects{Coded: adminapi.Tally(u.Coded), ToCode: adminapi.Tally(u.ToCode), ToReplicate: adminapi.Tally(u.ToReplicate), Small: adminapi.Tally(u.Small)}
}

// addCodedObjects adds the counts of all buckets to a status. It ignores errors, because the counts are optional.
func (o *Operator) addCodedObjects(ctx context.Context, st *adminapi.Status) {
	srv, err := o.bucketGateway()
	if st.Coding == nil {
		return
	}
	st.Coding.IsMarkingUnknown = err == nil || errors.Is(err, adminapi.ErrUnavailable)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, codedCountTimeout)
	defer cancel()
	if err := srv.addMarkJobs(ctx, st.Coding); err != nil { // first, so that the counts include what a job that has ended marked
		return
	}
	st.Coding.IsMarkingUnknown = false
	if u, err := srv.Backend.TotalCodingUsage(ctx); err == nil {
		st.Coding.Objects = codedObjectsOf(u)
	}
}

// BucketCoding handles adminapi.OpBucketCoding. It reads the bucket first, so that a wrong name enables no code.
func (o *Operator) BucketCoding(ctx context.Context, in adminapi.BucketCodingRequest) (adminapi.BucketCoding, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.BucketCoding{}, err
	}
	old, err := srv.Backend.BucketCoding(ctx, in.Bucket)
	if err != nil {
		return adminapi.BucketCoding{}, bucketError(err)
	}
	next, cluster := withBucketRequest(old, in), srv.Coding()
	var effects []string
	if !in.Code.IsZero() && !slices.Contains(cluster.InUse(), in.Code) {
		order := master.CodingOrder{Code: next.Code, ForBuckets: true, AcceptHostRisk: in.AcceptHostRisk, DryRun: in.DryRun}
		change, enabled, err := o.setCoding(ctx, order)
		if err != nil {
			return adminapi.BucketCoding{}, err
		}
		cluster, effects = change.To, enabled.Effects
	}
	out := adminapi.BucketCoding{
		Bucket: in.Bucket, Code: next.Code, Default: adminapi.BucketDefaults[next.Default],
		Effects: append(effects, bucketCodingText(in.Bucket, next, cluster)), Changed: next != old && !in.DryRun,
	}
	if out.Changed {
		srv.awaitCode(ctx, in.Code)
		if err := srv.Backend.SetBucketCoding(ctx, in.Bucket, next); err != nil {
			return adminapi.BucketCoding{}, bucketError(err)
		}
	}
	out.Objects = srv.countBucket(ctx, in.Bucket)
	if out.Changed {
		listener.CallOf(ctx).Info("erasure coding of a bucket changed", "bucket", in.Bucket, "code", out.Code, "default", out.Default)
	}
	return out, nil
}

// countBucket counts the versions of a bucket, including the replicated ones. It returns nil after an error.
func (srv *Server) countBucket(ctx context.Context, bucket string) *adminapi.CodedObjects {
	ctx, cancel := context.WithTimeout(ctx, codedCountTimeout)
	defer cancel()
	all, err := srv.Backend.UsageWithCoding(ctx, bucket)
	if err != nil {
		return nil
	}
	out := codedObjectsOf(all.Coding)
	out.Replicated = replicatedTally(all, out)
	return out
}

// replicatedTally returns the versions of a bucket that are in no tally for coding.
func replicatedTally(all tablet.Usage, o *adminapi.CodedObjects) adminapi.Tally {
	var sum adminapi.Tally
	for _, t := range []adminapi.Tally{o.Coded, o.ToCode, o.ToReplicate, o.Small} {
		sum.Add(t)
	}
	return adminapi.Tally{Objects: all.Objects + all.Versions - sum.Objects, Bytes: all.Bytes + all.VersionBytes - sum.Bytes}
}

// withBucketRequest returns the settings of a bucket after a valid request.
func withBucketRequest(b tablet.BucketCoding, in adminapi.BucketCodingRequest) tablet.BucketCoding {
	if b.Code = cmp.Or(in.Code, b.Code); in.UseClusterCode {
		b.Code = chain.Code{}
	}
	if i := slices.Index(adminapi.BucketDefaults, in.Default); i >= 0 {
		b.Default = tablet.DefaultClass(i)
	}
	return b
}

// bucketCodingText describes what the settings of a bucket and of the cluster mean together.
func bucketCodingText(bucket string, b tablet.BucketCoding, cluster chain.Coding) string {
	if !cluster.IsEnabled() {
		return fmt.Sprintf("In bucket %s, all objects are replicated, because no code is enabled.", bucket)
	}
	return fmt.Sprintf("In bucket %s, %s.", bucket, status.ClassText(b.CodeFor(tablet.ClassCoded, cluster), !b.CodeFor("", cluster).IsZero(), cluster.MinCoded))
}

// awaitCode waits until the map of this node has a code, unless that is zero. If the wait ends early, SetBucketCoding refuses.
func (srv *Server) awaitCode(ctx context.Context, code chain.Code) {
	if code.IsZero() {
		return
	}
	srv.awaitMap(ctx, featureWait, func(m *chain.Map) bool { return slices.Contains(m.Coding.InUse(), code) })
}
