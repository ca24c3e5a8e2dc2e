package conversion

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/s3api/cluster"
	"catena/s3api/internal/storedjob"
	"catena/s3api/objects"
)

// MarkStore stores jobs and marks versions. cluster.Cluster implements it, and documents the methods.
type MarkStore interface {
	Setting(ctx context.Context, bucket, name string) (objects.Setting, error)
	PutSetting(ctx context.Context, r objects.PutSetting) error
	SettingRevs(ctx context.Context, name string) (map[string]uint64, error)
	BucketCoding(ctx context.Context, bucket string) (tablet.BucketCoding, error)
	ListUploads(ctx context.Context, l objects.ListUploads) (objects.UploadPage, error)
	MarkVersions(ctx context.Context, l objects.ListVersions, class string) (cluster.ClassPage, error)
}

// markJobs holds values of MarkJob.
var markJobs = storedjob.Kind{Setting: "coding-job", NeedsFeature: chain.FeatureCapacity}

// markPage is the number of versions or uploads in one request.
const markPage = 256

// MarkJob marks all versions of a bucket for its code. An upload keeps the code that it began with, so the job repeats its pass whenever
// older uploads have ended. It is removed after a pass that began without any, or when the bucket's default is no longer Code.
//
// It is stored as JSON, so fields must keep their names.
type MarkJob struct {
	Code chain.Code `json:"code"`
	// Begins is when all gateways should know the code.
	Begins time.Time `json:"begins"`
	// AfterKey and AfterVersion are the cursor of a pass.
	AfterKey     []byte `json:"after_key,omitempty"`
	AfterVersion string `json:"after_version,omitempty"`
	// Uploads counts the uploads from before Begins, at the start of the last pass. Waits is set once that pass has ended.
	Uploads int  `json:"uploads,omitempty"`
	Waits   bool `json:"waits,omitempty"`

	// rev is the Rev of the setting from which the job was loaded.
	rev uint64
}

func (j MarkJob) hasMarkedAll() bool { return j.Waits && j.Uploads == 0 }

// StartMarking creates a job for a bucket, unless it has one for this code that will mark more versions.
func StartMarking(ctx context.Context, s MarkStore, bucket string, code chain.Code) error {
	return objects.RetryConflicts(func() error {
		old, err := LoadMarkJob(ctx, s, bucket)
		if err != nil || old.Code == code && !old.hasMarkedAll() {
			return err
		}
		return markJobs.Save(ctx, s, bucket, old.rev, MarkJob{Code: code, Begins: time.Now().Add(settleTime)})
	})
}

// LoadMarkJob returns the job of a bucket. Its Code is zero if there is none.
func LoadMarkJob(ctx context.Context, s MarkStore, bucket string) (j MarkJob, err error) {
	j.rev, err = markJobs.Load(ctx, s, bucket, &j)
	return j, err
}

// MarkingBuckets returns the buckets that have a job, in order.
func MarkingBuckets(ctx context.Context, s MarkStore) ([]string, error) {
	revs, err := s.SettingRevs(ctx, markJobs.Setting)
	return slices.Sorted(maps.Keys(revs)), err
}

// Marker runs the jobs of StartMarking. All fields but IsConverted are required.
type Marker struct {
	Store MarkStore
	// Coding returns the cluster's settings.
	Coding func() chain.Coding
	// IsInCharge reports whether this Marker should run the jobs now. If two do, that is harmless but wastes work.
	IsInCharge func() bool
	Logger     *slog.Logger
	// IsConverted reports whether no marked version of a bucket waits. If it is set, a job stays until then, and so shows that the work goes on.
	IsConverted func(ctx context.Context, bucket string) bool
}

// Run works until ctx ends. It logs errors and retries the work later.
func (m *Marker) Run(ctx context.Context) {
	for rest := pollEvery; retry.Pause(ctx, rest); {
		began := time.Now()
		rest = 0
		if hasMarked := m.round(ctx); !hasMarked {
			rest = max(pollEvery, min(restFactor*time.Since(began), maxRest))
		}
	}
}

// round runs a turn of each job, and reports whether one has advanced.
func (m *Marker) round(ctx context.Context) (hasMarked bool) {
	if !m.IsInCharge() {
		return false
	}
	revs, err := m.Store.SettingRevs(ctx, markJobs.Setting)
	if err != nil { // most clusters have no job, and the status reports the system tablet
		m.Logger.DebugContext(ctx, "cannot list conversion jobs", "err", err)
	}
	storedjob.RunEach(ctx, revs, m.Logger, "marking versions for conversion failed; retrying later", func(bucket string) error {
		hasAdvanced, err := m.serve(ctx, bucket)
		hasMarked = hasMarked || hasAdvanced && err == nil
		return err
	})
	return hasMarked
}

// serve runs a turn of a bucket's job if that is due, and reports whether it was.
func (m *Marker) serve(ctx context.Context, bucket string) (hasAdvanced bool, err error) {
	j, err := LoadMarkJob(ctx, m.Store, bucket)
	mayLackMap := !m.Coding().Has(j.Code) && time.Since(j.Begins) < time.Hour // later, the code counts as retired
	if err != nil || time.Now().Before(j.Begins) || mayLackMap {
		return false, err
	}
	settings, err := m.Store.BucketCoding(ctx, bucket)
	if err != nil {
		return false, err
	}
	if settings.CodeFor("", m.Coding()) != j.Code {
		m.Logger.InfoContext(ctx, "conversion job ended, because the bucket's default has changed", "bucket", bucket, "code", j.Code)
		return true, markJobs.Finish(ctx, m.Store, bucket, j.rev)
	}
	if m.hasEnded(ctx, bucket, j) {
		return true, markJobs.Finish(ctx, m.Store, bucket, j.rev)
	}
	if len(j.AfterKey) == 0 {
		uploads, err := m.countUploads(ctx, bucket, j.Begins)
		if err != nil || j.Waits && uploads >= j.Uploads {
			return false, err
		}
		j.Uploads, j.Waits = uploads, false
	}
	if err := m.mark(ctx, bucket, &j); err != nil {
		return false, err
	}
	if m.hasEnded(ctx, bucket, j) {
		return true, markJobs.Finish(ctx, m.Store, bucket, j.rev)
	}
	return true, markJobs.Save(ctx, m.Store, bucket, j.rev, j)
}

// hasEnded reports whether a job has marked all versions, and need not wait for their conversion.
func (m *Marker) hasEnded(ctx context.Context, bucket string, j MarkJob) bool {
	return j.hasMarkedAll() && (m.IsConverted == nil || m.IsConverted(ctx, bucket))
}

// mark advances the pass of a job for a turn.
func (m *Marker) mark(ctx context.Context, bucket string, j *MarkJob) error {
	for began := time.Now(); !j.Waits && time.Since(began) < turnTime; {
		list := objects.ListVersions{Bucket: bucket, AfterKey: string(j.AfterKey), AfterVersion: j.AfterVersion, Max: markPage}
		page, err := m.Store.MarkVersions(ctx, list, tablet.ClassCoded)
		if err != nil {
			return err
		}
		j.AfterKey, j.AfterVersion, j.Waits = []byte(page.NextKey), page.NextVersion, page.NextKey == ""
	}
	return nil
}

// countUploads counts the unfinished uploads that began before a time.
func (m *Marker) countUploads(ctx context.Context, bucket string, before time.Time) (n int, err error) {
	for u, err := range objects.AllUploads(ctx, m.Store, objects.ListUploads{Bucket: bucket, Max: markPage}) {
		if err != nil {
			return 0, err
		}
		if u.Initiated.Before(before) {
			n++
		}
	}
	return n, nil
}
