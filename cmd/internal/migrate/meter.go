package migrate

import (
	"context"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/manage/adminapi"
)

const (
	saveEvery = 2 * time.Second
	// countAfter spares a short migration the listing that only counts.
	countAfter = 3 * time.Second
	// meterSamples is the number of seconds that a rate covers.
	meterSamples = 30
	// objectWeight is the number of bytes that take about as long as the requests for one object.
	objectWeight = 128 << 10
)

// meter estimates the rate and the time left.
type meter []sample

type sample struct {
	at   time.Time
	work adminapi.ProgressCount
}

// measure adds a sample of the work done so far, and sets the estimates of doc.
func (m *meter) measure(doc *adminapi.Progress, work adminapi.ProgressCount) {
	*m = append((*m)[max(0, len(*m)-meterSamples):], sample{doc.Updated, work})
	weight := func(c adminapi.ProgressCount) float64 { return float64(c.Bytes + c.Objects*objectWeight) }
	first := (*m)[0]
	seconds, done := doc.Updated.Sub(first.at).Seconds(), weight(work)-weight(first.work)
	doc.BytesPerSecond, doc.SecondsLeft = 0, 0
	if seconds > 0 && done > 0 {
		doc.BytesPerSecond = int64(float64(work.Bytes-first.work.Bytes) / seconds)
		doc.SecondsLeft = int64((weight(doc.Total) - weight(doc.Arrived)) / done * seconds)
	}
}

// watch shows and saves the progress until stop is called.
func (e *Engine) watch(ctx context.Context) (stop func()) {
	total := meter{{at: time.Now()}}
	stopShowing := every(ctx, time.Second, func(context.Context) { e.Show(e.measure(&total)) })
	stopSaving := every(ctx, saveEvery, func(ctx context.Context) {
		for _, b := range e.owned() {
			var isDue bool
			b.update(func() { isDue = b.current != nil || time.Since(b.saved) > adminapi.ProgressHeartbeat-saveEvery })
			if isDue {
				_ = b.save(ctx) // a lasting failure also fails the pass
			}
		}
	})
	return func() {
		stopShowing()
		stopSaving()
	}
}

// measure updates the estimates of each bucket, and returns the sum of all progress.
func (e *Engine) measure(total *meter) adminapi.Progress {
	sum := adminapi.Progress{Phase: adminapi.PhaseCopying, Updated: time.Now()}
	var allWork adminapi.ProgressCount
	for i, b := range e.all() {
		doc := b.document()
		b.update(func() {
			work := adminapi.ProgressCount{Objects: b.copied.Objects, Bytes: b.transferred.Load()}
			allWork.Add(work)
			b.meter.measure(&doc, work)
			b.doc.BytesPerSecond, b.doc.SecondsLeft = doc.BytesPerSecond, doc.SecondsLeft
		})
		sum.Total.Add(doc.Total)
		sum.Arrived.Add(doc.Arrived)
		sum.Checked += doc.Checked
		sum.LeftoverCount += doc.LeftoverCount
		if i == 0 || doc.SyncedTo.Before(sum.SyncedTo) && b.owned.Err() == nil {
			sum.SyncedTo, sum.Phase = doc.SyncedTo, doc.Phase
		}
	}
	total.measure(&sum, allWork)
	return sum
}

// count lists the buckets ahead of their first pass, for the estimate. It ignores failures, which the pass reports.
func (e *Engine) count(ctx context.Context) {
	if retry.Sleep(ctx, countAfter) != nil {
		return
	}
	for _, b := range e.all() {
		if !b.document().SyncedTo.IsZero() {
			continue
		}
		src, err := e.Source.OpenBucket(ctx, b.name)
		if err != nil {
			continue
		}
		var total adminapi.ProgressCount
		for v, err := range plan.WithoutWriterRecords(src.List(ctx, "", "")) {
			total.Add(countOf(v))
			b.update(func() {
				if err == nil && b.doc.SyncedTo.IsZero() {
					b.doc.Total = atLeast(b.doc.Total, total)
				}
			})
		}
	}
}
