package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

const (
	copiedBucket = "copied"
	// Noncurrent versions expire under both prefixes. The site follows that only under mirroredPrefix.
	keptPrefix, mirroredPrefix = "kept/", "mirrored/"
	// maxUncopied is the bound of the backlog. A long outage of the site exceeds it.
	maxUncopied = 48
	// copyWithin bounds the time from the last repair until both sides are equal. It includes the last look at a doubted key.
	copyWithin = 6 * time.Minute
)

// copyLoad writes to a bucket that is replicated, and compares each "complete up to" of its reports with what the site has.
type copyLoad struct {
	site    *Site
	timeout time.Duration
	steps   atomic.Uint64

	mu sync.Mutex
	// kept has the acknowledged versions under keptPrefix, in the order of their responses. The first arrived of them were seen at the site.
	kept    []keptVersion
	arrived int
	// A claim rests on the clocks. It is not judged while one is ahead, nor if it names a time before trustedFrom.
	clockAhead  time.Duration
	trustedFrom time.Time
	// claims counts those that were judged, and falseClaim is the first that was wrong.
	claims     int
	falseClaim error
}

// keptVersion is a version that the site must get, and never lose.
type keptVersion struct {
	key, id string
	content []byte
	acked   time.Time
}

// copiedKey returns the key of a step. Each key gets three writes, so later writes do not make up for a lost row.
func copiedKey(step uint64) string {
	n := step / 3
	prefix := keptPrefix
	if n%3 == 0 {
		prefix = mirroredPrefix
	}
	return fmt.Sprintf("%s%d-%d", prefix, n%10, n)
}

func (l *copyLoad) prepare(ctx context.Context, p *Process) error {
	store := versionStore{p}
	err := errors.Join(store.CreateBucket(ctx, copiedBucket, false), store.ExpireNoncurrent(ctx, copiedBucket))
	if err != nil {
		return err
	}
	// Without Prune, a deletion that is dropped past the bound would never reach the site.
	rules := rule.Rules{{Prefix: keptPrefix}, {Prefix: mirroredPrefix, Deletes: true}}
	err = p.replicateToSite(ctx, rule.Replication{Bucket: copiedBucket, Rules: rules, Prune: true})
	if err != nil {
		return err
	}
	err = p.Backend.ChangeSubscribers(ctx, copiedBucket, func(all []tablet.Subscriber) ([]tablet.Subscriber, error) {
		all[0].MaxRows = maxUncopied
		return all, nil
	})
	if err != nil {
		return err
	}
	return l.awaitComplete(ctx, p)
}

// run is a client of the process, until ctx or the process ends.
func (l *copyLoad) run(ctx context.Context, p *Process) {
	ctx, cancel := p.bound(ctx)
	defer cancel()
	for ctx.Err() == nil {
		l.write(p)
		_, _ = l.judgeReport(p) // there is no report while a tablet is down
		sleepAligned(ctx, 2*burstEvery)
	}
}

// write adds a version or a marker. If it fails, only the comparison at the end covers it.
func (l *copyLoad) write(p *Process) {
	ctx, cancel := context.WithTimeout(p.ctx, l.timeout)
	defer cancel()
	step := l.steps.Add(1)
	store, key := versionStore{p}, copiedKey(step)
	if step%7 == 0 {
		_, _ = store.Delete(ctx, objects.Delete{Bucket: copiedBucket, Key: key})
		return
	}
	sizes := []int{16, 100, 1500, 5000}
	content := Content(step, sizes[step%uint64(len(sizes))])
	id, err := store.Put(ctx, copiedBucket, key, content, objects.Lock{})
	if err != nil || !strings.HasPrefix(key, keptPrefix) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = append(l.kept, keptVersion{key: key, id: id, content: content, acked: time.Now()})
}

// allowClockError records that a clock is off until endClockError. One that is behind only makes the claims more modest.
func (l *copyLoad) allowClockError(offset time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clockAhead = max(l.clockAhead, offset)
}

func (l *copyLoad) endClockError() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if latest := time.Now().Add(l.clockAhead); l.clockAhead > 0 && latest.After(l.trustedFrom) {
		l.trustedFrom = latest
	}
	l.clockAhead = 0
}

// replicationStatus returns the report of a bucket's only replication.
func (p *Process) replicationStatus(ctx context.Context, bucket string) (adminapi.ReplicationStatus, error) {
	reports, err := p.replication.Reports(ctx, bucket)
	if err != nil {
		return adminapi.ReplicationStatus{}, err
	}
	if len(reports) != 1 {
		return adminapi.ReplicationStatus{}, fmt.Errorf("the bucket %s has %d replications", bucket, len(reports))
	}
	return reports[0], p.result(nil)
}

// judgeReport returns the report of a process, and records it if its claim is false.
func (l *copyLoad) judgeReport(p *Process) (adminapi.ReplicationStatus, error) {
	ctx, cancel := context.WithTimeout(p.ctx, l.timeout)
	defer cancel()
	report, err := p.replicationStatus(ctx, copiedBucket)
	if err != nil {
		return report, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	upTo := report.CompleteUpTo
	if l.falseClaim != nil || l.clockAhead > 0 || !upTo.After(l.trustedFrom) {
		return report, nil
	}
	l.claims++
	for ; l.arrived < len(l.kept) && l.kept[l.arrived].acked.Before(upTo); l.arrived++ {
		if err := l.checkCopy(l.kept[l.arrived]); err != nil {
			l.falseClaim = fmt.Errorf("at %s, the copy is reported as complete up to %s, but %w", clockTime(time.Now()), clockTime(upTo), err)
			break
		}
	}
	return report, nil
}

// checkCopy takes no simulated time, since it bypasses the site's network.
func (l *copyLoad) checkCopy(v keptVersion) error {
	_, content, err := getVersion(context.Background(), l.site.backend, copiedBucket, v.key, v.id)
	if err != nil {
		return fmt.Errorf("the site lacks the version of %s from %s: %w", v.key, clockTime(v.acked), err)
	}
	if !bytes.Equal(content, v.content) {
		return fmt.Errorf("the site has other bytes for the version of %s from %s", v.key, clockTime(v.acked))
	}
	return nil
}

// awaitComplete waits until the report covers all writes so far.
func (l *copyLoad) awaitComplete(ctx context.Context, p *Process) error {
	began := time.Now()
	return p.poll(ctx, "the copy is complete", burstEvery, func() error {
		report, err := l.judgeReport(p)
		if err == nil && (report.Pending > 0 || !report.CompleteUpTo.After(began)) {
			return fmt.Errorf("%+v", report)
		}
		return err
	})
}

// check ends an outage of the site, and returns an error if a claim was false or the sides do not become equal. No client may run.
func (l *copyLoad) check(ctx context.Context, p *Process) error {
	ctx, cancel := context.WithTimeout(ctx, copyWithin)
	defer cancel()
	l.site.SetAway(false)
	err := l.awaitComplete(ctx, p)
	if l.falseClaim != nil || err != nil {
		return errors.Join(l.falseClaim, err)
	}
	if len(l.kept) == 0 {
		return errors.New("clustersim: nothing was written to the replicated bucket")
	}
	for _, v := range l.kept {
		if err := l.checkCopy(v); err != nil {
			return err
		}
	}
	// Expiry goes on, so the sides can differ for a moment.
	return p.poll(ctx, "the site has the same versions", time.Second, func() error { return l.compare(p) })
}

// compare returns an error unless both sides list the same versions in the same order, apart from those that the site keeps.
func (l *copyLoad) compare(p *Process) error {
	here, err := listVersions(p.ctx, p.Backend, copiedBucket)
	if err != nil {
		return err
	}
	there, err := listVersions(p.ctx, l.site.backend, copiedBucket)
	if err != nil {
		return err
	}
	there = slices.DeleteFunc(there, func(v objects.ListedVersion) bool {
		isHere := slices.ContainsFunc(here, func(h objects.ListedVersion) bool { return h.Key == v.Key && h.VersionID == v.VersionID })
		return !isHere && strings.HasPrefix(v.Key, keptPrefix)
	})
	for i := range max(len(here), len(there)) {
		if want, got := describeVersion(here, i), describeVersion(there, i); want != got {
			return fmt.Errorf("the site lists %s in place of %s", got, want)
		}
	}
	return nil
}

func describeVersion(listing []objects.ListedVersion, i int) string {
	if i >= len(listing) {
		return "nothing"
	}
	v := listing[i]
	return fmt.Sprintf("%s %s (from %s, ETag %q, marker %v, latest %v)", v.Key, v.VersionID, clockTime(v.Modified), v.ETag, v.IsMarker, v.IsLatest)
}
