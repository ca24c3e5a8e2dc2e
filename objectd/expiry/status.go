package expiry

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Counts is what a worker has done since it started.
type Counts struct {
	// Scanned counts rows. Locked counts how often a lock has kept a version that was due.
	Scanned, Locked int64
	// Objects counts expired current versions, and Versions noncurrent ones.
	Objects, Versions, Markers, Uploads int64
	Failures                            int64
}

func (c *Counts) add(d Counts) {
	c.Scanned, c.Locked, c.Failures = c.Scanned+d.Scanned, c.Locked+d.Locked, c.Failures+d.Failures
	c.Objects, c.Versions, c.Markers, c.Uploads = c.Objects+d.Objects, c.Versions+d.Versions, c.Markers+d.Markers, c.Uploads+d.Uploads
}

// Status is the progress and the backlog of a worker.
type Status struct {
	Counts
	// Passes is the number of passes of a day: one for each tablet of each bucket with rules. Pending is the number of
	// unfinished ones, and Since is when the oldest of those was scheduled.
	Passes, Pending int
	Since           time.Time
	// Error is the first error of the last round of work, or empty.
	Error string
	// UploadError is like Error for the UploadRule.
	UploadError string `json:",omitempty"`
	// ShortDay is Config.Day if that is shorter than a real day, and otherwise zero.
	ShortDay time.Duration
}

// Add adds the status of another worker. It keeps the shorter ShortDay.
func (s *Status) Add(o Status) {
	s.add(o.Counts)
	s.Passes, s.Pending = s.Passes+o.Passes, s.Pending+o.Pending
	if s.Since.IsZero() || !o.Since.IsZero() && o.Since.Before(s.Since) {
		s.Since = o.Since
	}
	s.Error, s.UploadError = cmp.Or(s.Error, o.Error), cmp.Or(s.UploadError, o.UploadError)
	if s.ShortDay == 0 || o.ShortDay != 0 && o.ShortDay < s.ShortDay {
		s.ShortDay = o.ShortDay
	}
}

// reporter has what other goroutines may know about a worker.
type reporter struct {
	mu      sync.Mutex
	status  Status
	pending map[jobID]time.Time
}

// Status returns the progress and the backlog. It is safe for concurrent use.
func (w *Worker) Status() Status {
	r := &w.report
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.status
	if w.cfg.Day < RealDay {
		s.ShortDay = w.cfg.Day
	}
	for _, began := range r.pending {
		s.Add(Status{Pending: 1, Since: began})
	}
	return s
}

func (r *reporter) add(c Counts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.add(c)
}

func (r *reporter) setJobs(jobs map[jobID]*job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Passes, r.pending = len(jobs), map[jobID]time.Time{}
	for id, j := range jobs {
		if !j.began.IsZero() {
			r.pending[id] = j.began
		}
	}
}

func (r *reporter) finish(id jobID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, id)
}

func (r *reporter) setErrors(ofRules, ofUploads error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Error, r.status.UploadError = firstLine(ofRules), firstLine(ofUploads)
}

func firstLine(err error) string {
	if err == nil {
		return ""
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// register exports the status as metrics.
func (w *Worker) register(r prometheus.Registerer) {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "catena", Subsystem: "store_expiry", Name: name, Help: help}
	}
	counter := func(name, help string, get func(Status) int64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(opts(name, help)), func() float64 { return float64(get(w.Status())) }))
	}
	gauge := func(name, help string, get func(Status) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts(name, help)), func() float64 { return get(w.Status()) }))
	}
	counter("rows_scanned_total", "Rows that were examined for lifecycle rules.", func(s Status) int64 { return s.Scanned })
	counter("objects_total", "Current versions that expired.", func(s Status) int64 { return s.Objects })
	counter("versions_total", "Noncurrent versions that were removed.", func(s Status) int64 { return s.Versions })
	counter("markers_total", "Delete markers that were removed.", func(s Status) int64 { return s.Markers })
	counter("uploads_total", "Unfinished uploads that were aborted.", func(s Status) int64 { return s.Uploads })
	counter("locked_total", "Times that object lock kept a version that was due.", func(s Status) int64 { return s.Locked })
	counter("failures_total", "Pages that failed. They are retried.", func(s Status) int64 { return s.Failures })
	gauge("passes", "Passes of a day: one for each tablet of each bucket with rules.", func(s Status) float64 { return float64(s.Passes) })
	gauge("passes_pending", "Passes that are not finished.", func(s Status) float64 { return float64(s.Pending) })
	gauge("backlog_age_seconds", "Age of the oldest unfinished pass, or 0.", func(s Status) float64 {
		if s.Since.IsZero() {
			return 0
		}
		return w.cfg.Now().Sub(s.Since).Seconds()
	})
}
