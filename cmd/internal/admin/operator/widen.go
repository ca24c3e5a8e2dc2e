package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

// This file makes a code the default, and has all existing objects converted to it.

const (
	// parallelBuckets is the number of buckets that are counted, or get their job, at once.
	parallelBuckets = 16
	// shownJobs is the number of jobs whose waits a status shows.
	shownJobs = 10
)

// widen is SetCoding for a request with Convert. Each step can be repeated.
func (o *Operator) widen(ctx context.Context, order master.CodingOrder) (adminapi.CodingChange, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.CodingChange{}, err
	}
	st, err := o.Status(ctx)
	if err != nil {
		return adminapi.CodingChange{}, err
	}
	if order.Code.IsZero() {
		order.Code = status.BestCode(st)
	}
	if err := checkWidening(st, order.Code); err != nil {
		return adminapi.CodingChange{}, err
	}
	order.IsDefault, order.RaisesFactor = new(true), true
	preview := order
	preview.DryRun = true
	change, err := srv.Operator.SetCoding(ctx, preview)
	if err != nil {
		return adminapi.CodingChange{}, operatorError(err)
	}
	plan, err := srv.planWidening(ctx, st, change)
	if err != nil {
		return adminapi.CodingChange{}, bucketError(err)
	}
	if err := plan.checkSpace(); err != nil {
		return adminapi.CodingChange{}, err
	}
	out, err := srv.setCoding(ctx, order)
	if err != nil {
		return out, err
	}
	out.Effects = append(out.Effects, plan.effects()...)
	if order.DryRun {
		return out, nil
	}
	srv.awaitCode(ctx, order.Code)
	if err := srv.startMarking(ctx, change.To); err != nil {
		return out, bucketError(fmt.Errorf("the code is enabled, but not all buckets are being converted; repeat the command: %w", err))
	}
	out.Converts = true
	return out, nil
}

// checkWidening returns an error if a cluster cannot plan a conversion to a code now.
func checkWidening(st adminapi.Status, code chain.Code) error {
	switch {
	case st.Leader == "" || st.Usable == nil:
		return adminapi.ErrUnavailable
	case st.Feature < chain.FeatureCapacity:
		return &adminapi.Refusal{Reason: "the cluster's feature level does not support --convert: run `catena upgrade` once all nodes run this release"}
	case status.HasStoreAway(st):
		return &adminapi.Refusal{Reason: "a store does not serve: bring it back or replace it first, as `catena status` says"}
	case code.IsZero():
		return &adminapi.Refusal{Reason: fmt.Sprintf("a code that survives two lost disks needs %d stores: add some with `catena store add`", state.MinStoresForCode)}
	}
	return nil
}

// widening is the plan of a conversion of all buckets.
type widening struct {
	st     adminapi.Status
	change state.CodingChange
	// all is the usage of all buckets, and converted that of those that get the code. kept names the others.
	all, converted tablet.Usage
	kept           []string
	// rate is this node's --conversion-rate.
	rate int64
}

// planWidening counts the objects of all buckets.
func (srv *Server) planWidening(ctx context.Context, st adminapi.Status, change state.CodingChange) (*widening, error) {
	w := &widening{st: st, change: change, rate: int64(srv.Config.ConversionRate)}
	var mu sync.Mutex
	err := srv.eachBucket(ctx, func(ctx context.Context, name string, rec tablet.Record) error {
		u, err := srv.Backend.UsageWithCoding(ctx, name)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		w.all.Add(u)
		if followsCluster(rec, change.To) {
			w.converted.Add(u)
		} else {
			w.kept = append(w.kept, name)
		}
		return nil
	})
	slices.Sort(w.kept)
	return w, err
}

// followsCluster reports whether the new objects of a bucket get the cluster's code by default.
func followsCluster(rec tablet.Record, cluster chain.Coding) bool {
	return rec.Coding.CodeFor("", cluster) == cluster.Code
}

// eachBucket calls f for several buckets at once. It ignores those that are deleted meanwhile.
func (srv *Server) eachBucket(ctx context.Context, f func(ctx context.Context, name string, rec tablet.Record) error) error {
	buckets, err := srv.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelBuckets)
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		g.Go(func() error {
			if err := f(ctx, name, buckets[name]); err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// startMarking creates a job for each bucket that follows the cluster's code.
func (srv *Server) startMarking(ctx context.Context, cluster chain.Coding) error {
	return srv.eachBucket(ctx, func(ctx context.Context, name string, rec tablet.Record) error {
		if !followsCluster(rec, cluster) {
			return nil
		}
		return conversion.StartMarking(ctx, srv.Backend, name, cluster.Code)
	})
}

// usableAfter returns how much fits with the new code.
func (w *widening) usableAfter() adminapi.Usable {
	return status.UsableWith(w.st, w.change.Code, w.st.Factor)
}

// checkSpace returns an error if the objects would not fit, with the new code or with the copies of a higher factor. The latter must
// leave an eighth of each disk free, because the masters otherwise make no further copies.
func (w *widening) checkSpace() error {
	size := w.all.Bytes + w.all.VersionBytes
	if total := w.usableAfter().Total; size > total {
		return &adminapi.Refusal{Reason: fmt.Sprintf("the buckets have %s, but with the code %s only about %s fit on these disks: "+
			"each group needs room on %d different ones; choose a narrower code, or add disks",
			phrase.FormatSize(size), w.change.Code, phrase.FormatSize(total), w.change.Code.Width())}
	}
	if w.change.NewFactor == 0 {
		return nil
	}
	copies := status.UsableWith(w.st, chain.Code{}, int(w.change.NewFactor))
	coded := w.all.Coding.Coded.Bytes
	needed := copies.DiskBytes(size-coded) + w.st.Usable.DiskBytes(coded)
	if room := copies.DiskBytes(copies.Total) / 8 * 7; needed > room {
		return &adminapi.Refusal{Reason: fmt.Sprintf("the code %s needs a factor of %d, and until they are converted, the objects then take %s of the %s that copies can use; add disks",
			w.change.Code, w.change.NewFactor, phrase.FormatSize(needed), phrase.FormatSize(room))}
	}
	return nil
}

// leastHours returns the whole hours that the conversion of all versions takes if each node with stores works at its rate.
func (w *widening) leastHours() int64 {
	nodes := len(status.StoresPerHost(w.st))
	perHour := w.rate * int64(nodes) * int64(time.Hour/time.Second)
	return (w.converted.Bytes + w.converted.VersionBytes) / max(perHour, 1)
}

// effects describes the conversion.
func (w *widening) effects() (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if w.change.NewFactor > 0 {
		add("The factor rises from %d to %d, because small objects and the index must survive as many losses.", w.st.Factor, w.change.NewFactor)
	}
	now, after := w.st.Usable.Total, w.usableAfter().Total
	add("About %s of large objects fit in all, against %s now.", phrase.FormatSize(after), phrase.FormatSize(now))
	if after < now/10*9 {
		add("Warning: less fits with this code.")
	}
	add("The buckets that follow the cluster's code have %s (%s). The large ones that lack this code are converted in the background, whatever their class.",
		phrase.CountText(w.converted.Objects+w.converted.Versions, "version", "versions"), phrase.FormatSize(w.converted.Bytes+w.converted.VersionBytes))
	if !w.change.To.IsStandard {
		add("Clients see the storage class %s on converted objects and on new coded ones. An upload that names %s is still replicated.",
			tablet.ClassCoded, tablet.ClassReplicated)
	}
	if hours := w.leastHours(); hours > 0 {
		add("At the --conversion-rate of %s/s for each node, converting all of them takes at least %s.", phrase.FormatSize(w.rate), phrase.CountText(hours, "hour", "hours"))
	}
	add("Old chunks stay for --release-grace, so the conversion takes space before it frees any. It pauses while a disk has too little left for clients.")
	if len(w.kept) > 0 {
		add("These buckets have their own code or replicate by default, and stay as they are: %s.", phrase.ShortList(w.kept))
	}
	return lines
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
		if j.Waits {
			c.Waits = append(c.Waits, fmt.Sprintf("%s in bucket %s from before the change; `catena bucket abort-uploads` ends forgotten ones",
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
