package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

// This file has the part of a change of the layout that concerns the buckets: their own codes, and the conversion of their objects.

// parallelBuckets is the number of buckets that are counted, or get their job, at once.
const parallelBuckets = 16

// bucketSurvey has all buckets, ordered by name.
type bucketSurvey []surveyedBucket

type surveyedBucket struct {
	name     string
	settings tablet.BucketCoding
	usage    tablet.Usage
}

// surveyBuckets counts the objects of all buckets.
func (srv *Server) surveyBuckets(ctx context.Context) (all bucketSurvey, err error) {
	var mu sync.Mutex
	err = srv.eachBucket(ctx, func(ctx context.Context, name string, rec tablet.Record) error {
		u, err := srv.Backend.UsageWithCoding(ctx, name)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, surveyedBucket{name, rec.Coding, u})
		return nil
	})
	slices.SortFunc(all, func(a, b surveyedBucket) int { return strings.Compare(a.name, b.name) })
	return all, err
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

// follows reports whether the new objects of a bucket get a code once that is the cluster's default.
func follows(b tablet.BucketCoding, code chain.Code) bool {
	return !code.IsZero() && b.CodeFor("", chain.Coding{Code: code, IsDefault: true, Codes: []chain.Code{code}}) == code
}

// ownCodes returns the codes in use that buckets have chosen, and that fit on this many disks.
func (all bucketSurvey) ownCodes(cluster chain.Coding, disks int) []chain.Code {
	return slices.DeleteFunc(cluster.InUse(), func(code chain.Code) bool {
		return code.Width() > disks || !slices.ContainsFunc(all, func(b surveyedBucket) bool { return b.settings.Code == code })
	})
}

// hasLargeCopies reports whether a bucket that follows a code has large versions that nobody has marked for it. Buckets do not count
// these, but unmarked versions with an average size above the bound must include some.
func (all bucketSurvey) hasLargeCopies(code chain.Code, bound chain.Bound) bool {
	return slices.ContainsFunc(all, func(b surveyedBucket) bool {
		unmarked := replicatedTally(b.usage, codedObjectsOf(b.usage.Coding))
		return follows(b.settings, code) && unmarked.Bytes > unmarked.Objects*bound.Bytes()
	})
}

// conversionEffects describes the conversion to the default of a cluster. Buckets can keep their own code only if it is in keep.
// rate is this node's --conversion-rate.
func (all bucketSurvey) conversionEffects(st adminapi.Status, cluster chain.Coding, keep []chain.Code, rate int64) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	var size int64
	var kept []string
	leavesCode := slices.ContainsFunc(cluster.Codes, func(code chain.Code) bool { return code != cluster.Code && !slices.Contains(keep, code) })
	for _, b := range all {
		if !slices.Contains(keep, b.settings.Code) {
			b.settings.Code = chain.Code{}
		}
		switch {
		case follows(b.settings, cluster.Code):
			size += b.usage.Bytes + b.usage.VersionBytes
		case !b.settings.Code.IsZero() || cluster.IsDefault && (!leavesCode || b.usage.Coding.Coded.Objects == 0):
			kept = append(kept, b.name)
		default:
			size += b.usage.Coding.Coded.Bytes
		}
	}
	if size > 0 {
		add("Up to %s of files are rewritten in the background, and stay readable.", phrase.FormatSize(size))
		add("The move takes space before it frees any, because old data stays for --release-grace. It pauses while a disk is short of space.")
	}
	perHour := rate * int64(status.StorageHosts(st)) * int64(time.Hour/time.Second)
	if hours := size / max(perHour, 1); hours > 0 {
		add("At the --conversion-rate of %s/s for each host, converting all of them takes at least %s.", phrase.FormatSize(rate), phrase.CountText(hours, "hour", "hours"))
	}
	if cluster.IsDefault && !cluster.IsStandard {
		add("Clients see the storage class %s on coded files. An upload that names %s still gets copies.", tablet.ClassCoded, tablet.ClassReplicated)
	}
	if len(kept) > 0 {
		add("These buckets have their own code or replicate by default, and stay as they are: %s.", phrase.ShortList(kept))
	}
	return lines
}

// startMarking creates a job for each bucket that follows the cluster's code.
func (srv *Server) startMarking(ctx context.Context, code chain.Code) error {
	return srv.eachBucket(ctx, func(ctx context.Context, name string, rec tablet.Record) error {
		if !follows(rec.Coding, code) {
			return nil
		}
		return conversion.StartMarking(ctx, srv.Backend, name, code)
	})
}

// dropOwnCodes makes buckets use the cluster's code.
func (srv *Server) dropOwnCodes(ctx context.Context, names []string) error {
	return srv.eachBucket(ctx, func(ctx context.Context, name string, rec tablet.Record) error {
		if !slices.Contains(names, name) {
			return nil
		}
		rec.Coding.Code = chain.Code{}
		if !srv.Coding().IsEnabled() {
			rec.Coding = tablet.BucketCoding{}
		}
		return srv.Backend.SetBucketCoding(ctx, name, rec.Coding)
	})
}
