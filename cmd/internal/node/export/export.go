package export

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
)

// Config configures an export.
type Config struct {
	// Source has the directories and the keys. Run sets its Scratch.
	Source stopped.Config
	Folder string
	// Buckets has the names or ids of the wanted buckets. If it is empty, all are wanted.
	Buckets []string
	Prefix  string
	// Versions includes older versions, delete markers, and what a standby has kept.
	Versions bool
	// SortBytes is the memory of a sort. It has a default.
	SortBytes int
	// Progress is called very often, in the goroutine of Run.
	Progress func(Progress)
}

// Progress is the state of a run. Done includes what has failed, and what was there already.
type Progress struct {
	Done, Total Amount
	// Written is the number of bytes that this run has written.
	Written int64
	// IsCounting is set while Total grows.
	IsCounting bool
}

// run is the state of an export.
type run struct {
	cfg      Config
	source   *stopped.Set
	folder   *folder.Folder
	progress Progress
	// buckets has the selected buckets. It does not change once entries are recorded.
	buckets []*stopped.Bucket
	// bucketNames has the names of those that the listing has reached. wait adds a version to those that wait for their copy.
	bucketNames []string
	wait        stopped.Postpone
	// tally belongs to the folder's goroutine until Drain returns.
	tally Report
	gaps  []stopped.Gap
	// unnamed has the folders of the buckets whose names are unknown.
	unnamed []string
}

// Run exports objects. An error means that it has ended early, and that another run can continue. What cannot be read is no
// error: see Report.IsComplete.
func Run(ctx context.Context, cfg Config) (_ Report, err error) {
	r := &run{cfg: cfg}
	if r.folder, err = folder.Open(folder.Config{Path: cfg.Folder, Protected: cfg.Source.Dirs, SortBytes: cfg.SortBytes, Recorded: r.count}); err != nil {
		return Report{}, err
	}
	defer r.folder.Close()
	if err := r.exportAll(ctx); err != nil {
		return Report{}, err
	}
	report := r.tally
	report.Gaps, report.Unnamed = r.gaps, r.unnamed
	report.IsComplete = report.Failed.Objects == 0 && !slices.ContainsFunc(r.gaps, stopped.Gap.IsLoss)
	if err := r.folder.Finish(report.lines()); err != nil {
		return Report{}, &Interrupted{err}
	}
	return report, nil
}

func (r *run) exportAll(ctx context.Context) (err error) {
	r.cfg.Source.Scratch = r.folder.Scratch()
	if r.source, err = stopped.Open(ctx, r.cfg.Source); err != nil {
		return err
	}
	defer r.source.Close()
	if err := r.selectBuckets(); err != nil {
		return err
	}
	if err := r.countTotal(ctx); err != nil {
		return err
	}
	if err := r.folder.Begin(); err != nil {
		return err
	}
	if err := r.exportBuckets(ctx); err != nil {
		return &Interrupted{err}
	}
	if err := r.folder.Drain(); err != nil {
		return &Interrupted{err}
	}
	r.tally.Problems = r.source.Problems()
	return nil
}

// Interrupted is the error of a run that has begun to write objects.
type Interrupted struct{ Err error }

func (e *Interrupted) Error() string { return e.Err.Error() }
func (e *Interrupted) Unwrap() error { return e.Err }

// selectBuckets sets r.buckets. The gaps in the list of buckets matter only if all are wanted.
func (r *run) selectBuckets() error {
	all, gaps := r.source.Buckets()
	if len(r.cfg.Buckets) == 0 {
		r.buckets, r.gaps = all, slices.Clone(gaps)
		return nil
	}
	isNamed := func(b *stopped.Bucket, name string) bool { return b.Name == name || b.ID.String() == name }
	for _, name := range r.cfg.Buckets {
		if !slices.ContainsFunc(all, func(b *stopped.Bucket) bool { return isNamed(b, name) }) {
			return unknownBucket(name, all, gaps)
		}
	}
	for _, b := range all {
		if slices.ContainsFunc(r.cfg.Buckets, func(name string) bool { return isNamed(b, name) }) {
			r.buckets = append(r.buckets, b)
		}
	}
	return nil
}

func unknownBucket(name string, all []*stopped.Bucket, gaps []stopped.Gap) error {
	known := "they have none"
	if len(all) > 0 {
		var names []string
		for _, b := range all {
			names = append(names, b.Name)
		}
		slices.Sort(names)
		known = "they have " + strings.Join(names, ", ")
	}
	if slices.ContainsFunc(gaps, stopped.Gap.IsLoss) {
		known += "; the list of buckets is on other disks, so it may be there too, or here under its id"
	}
	return fmt.Errorf("these directories have no bucket %q: %s", name, known)
}

// isWanted reports whether a version belongs in the manifest.
func (r *run) isWanted(v *stopped.Version) bool {
	return r.cfg.Versions || v.IsLatest && !v.Row.DeleteMarker
}

func (r *run) versions(b *stopped.Bucket, report func(stopped.Gap)) iter.Seq[*stopped.Version] {
	if r.cfg.Versions {
		return r.source.VersionsAndKept(b, r.cfg.Prefix, report)
	}
	return r.source.Versions(b, r.cfg.Prefix, report)
}

// countTotal lists all versions once, for the progress.
func (r *run) countTotal(ctx context.Context) error {
	r.progress.IsCounting = true
	for _, b := range r.buckets {
		for v := range r.versions(b, func(stopped.Gap) {}) {
			if err := ctx.Err(); err != nil {
				return err
			}
			if r.isWanted(v) && !v.Row.DeleteMarker {
				r.progress.Total.add(v.Row.Size)
				r.cfg.Progress(r.progress)
			}
		}
	}
	r.progress.IsCounting = false
	return nil
}

func (r *run) exportBucket(ctx context.Context, b *stopped.Bucket) error {
	name, err := r.folder.EarlierName(b.ID)
	if err != nil {
		return err
	}
	if name == "" || !b.IsUnnamed { // otherwise an earlier run may have had the system tablet
		name = b.Name
	}
	r.bucketNames = append(r.bucketNames, name)
	hasObjects := r.source.HasPrefix(b, r.cfg.Prefix)
	if hasObjects && name == b.ID.String() {
		r.unnamed = append(r.unnamed, name)
	}
	gaps := len(r.gaps)
	var k *keyExport
	for v := range r.versions(b, r.addGap) {
		if k == nil || v.Key != k.key {
			if k, err = r.nextKey(k, b, name, v); err != nil {
				return err
			}
		}
		if err := k.exportVersion(ctx, v); err != nil {
			return err
		}
	}
	// An empty directory must not stand for a bucket whose objects are unknown.
	if k == nil && b.IsRecorded && r.cfg.Prefix == "" && !r.cfg.Source.GivenUp && !slices.ContainsFunc(r.gaps[gaps:], stopped.Gap.IsLoss) {
		return r.folder.MakeDir(folder.Entry{}, folder.Target{Bucket: name, IsDirectory: true})
	}
	return k.finish()
}

// addGap adds a gap, or extends the previous one.
func (r *run) addGap(g stopped.Gap) {
	if n := len(r.gaps); n > 0 {
		last := &r.gaps[n-1]
		if last.Bucket == g.Bucket && last.To == g.From && last.Kind == g.Kind && last.Detail == g.Detail && slices.Equal(last.Stores, g.Stores) {
			last.To = g.To
			return
		}
	}
	r.gaps = append(r.gaps, g)
}

// isSelected reports whether the run has looked for the key of an entry.
func (r *run) isSelected(e *folder.Entry) bool {
	hasBucket := len(r.cfg.Buckets) == 0 || slices.ContainsFunc(r.buckets, func(b *stopped.Bucket) bool { return b.ID == e.BucketID })
	return hasBucket && strings.HasPrefix(e.Key, r.cfg.Prefix)
}
