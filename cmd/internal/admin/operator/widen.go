package operator

import (
	"cmp"
	"context"
	"fmt"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
	"catena/s3api/conversion"
)

// This file makes a code the default, and has all existing objects converted to it. Unlike Layout, it leaves no code.

// shownJobs is the number of jobs whose waits a status shows.
const shownJobs = 10

// widen is SetCoding for a request with Convert. Each step can be repeated.
func (o *Operator) widen(ctx context.Context, order master.CodingOrder) (out adminapi.CodingChange, err error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return out, err
	}
	st, err := o.Status(ctx)
	if err != nil {
		return out, err
	}
	if st.Feature < chain.FeatureCapacity {
		return out, &adminapi.Refusal{Reason: state.ErrNeedsUpgrade.Error()}
	}
	if order.Code.IsZero() {
		if order.Code, err = o.bestCode(ctx, srv); err != nil {
			return out, err
		}
	}
	buckets, err := srv.surveyBuckets(ctx)
	if err != nil {
		return out, bucketError(err)
	}
	order.IsDefault, order.RaisesFactor = new(true), true
	change, out, err := o.setCoding(ctx, order)
	if err != nil {
		return out, err
	}
	out.Effects = append(out.Effects, buckets.conversionEffects(st, change.To, change.To.Codes, int64(srv.Config.ConversionRate))...)
	if order.DryRun {
		return out, nil
	}
	srv.awaitCode(ctx, order.Code)
	if err := srv.startMarking(ctx, order.Code); err != nil {
		return out, bucketError(fmt.Errorf("the code is enabled, but not all buckets are being converted; repeat the command: %w", err))
	}
	out.Converts = true
	return out, nil
}

// bestCode returns the code of the best layout with the parity of the cluster's code, or else with the usual one.
func (o *Operator) bestCode(ctx context.Context, srv *Server) (chain.Code, error) {
	parity := int(cmp.Or(srv.Coding().Code.M, chain.DefaultCode.M))
	advice, err := srv.Operator.Layouts(ctx, state.LayoutQuery{Survive: &parity})
	if err != nil {
		return chain.Code{}, operatorError(err)
	}
	best := o.describe(ctx, &advice.Best)
	switch {
	case best.Obstacle != nil && best.Obstacle.Kind != string(state.TooFewDisks):
		return chain.Code{}, cannotEnd(*best.Obstacle)
	case best.Code.IsZero():
		return chain.Code{}, &adminapi.Refusal{Reason: fmt.Sprintf("no code holds more than copies on these disks; one that survives two lost disks needs %d. "+
			"Add disks with `catena store add`, or see `catena layout`", state.MinStoresForCode)}
	}
	return best.Code, nil
}

// addMarkJobs adds the jobs that mark versions to a status.
func (srv *Server) addMarkJobs(ctx context.Context, c *adminapi.Coding) error {
	buckets, err := conversion.MarkingBuckets(ctx, srv.Backend)
	if err != nil {
		return err
	}
	c.MarkingBuckets = len(buckets)
	for _, name := range buckets[:min(len(buckets), shownJobs)] {
		j, err := conversion.LoadMarkJob(ctx, srv.Backend, name)
		if err != nil {
			return err
		}
		if j.Waits && j.Uploads > 0 {
			c.Waits = append(c.Waits, fmt.Sprintf("%s in bucket %s from before the change; `catena bucket abort-uploads %[2]s --older-than 1d` ends forgotten ones",
				phrase.CountOf(j.Uploads, "unfinished upload"), name))
		}
	}
	return nil
}

// checkNoMarkJob returns an error if a job would code the versions of a bucket again.
func checkNoMarkJob(ctx context.Context, s conversion.MarkStore, bucket string) error {
	j, err := conversion.LoadMarkJob(ctx, s, bucket)
	if err != nil || j.Code.IsZero() {
		return bucketError(err)
	}
	return &adminapi.Refusal{Reason: fmt.Sprintf("bucket %[1]s is still being converted to %[2]s, which would undo this; "+
		"wait for the end in `catena coding`, or stop it with `catena coding bucket %[1]s --default replicated`", bucket, j.Code)}
}
