package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Format and Version identify the JSON report. New fields do not need a new version, but changed
// meanings do. Older releases refuse a newer version.
const (
	Format  = "catena-bench"
	Version = 1
)

// Report is the result of a run.
type Report struct {
	Format   string         `json:"format"`
	Version  int            `json:"version"`
	Started  time.Time      `json:"started"`
	Machine  Machine        `json:"machine"`
	Settings Settings       `json:"settings"`
	Targets  []TargetReport `json:"targets"`
	Results  []Result       `json:"results"`
	// Calibration has basic operations of the client's machine, if they were measured (Calibrate).
	Calibration []Result `json:"calibration,omitempty"`
}

// TargetReport describes an endpoint, without its keys.
type TargetReport struct {
	Name     string `json:"name"`
	Endpoint string `json:"endpoint"`
	TLS      bool   `json:"tls"`
	// Local is set if CPU time and memory of its processes were measured.
	Local bool `json:"local"`
	// IdleRSS is the memory of its processes before the run, in bytes, or 0 if it is unknown.
	IdleRSS int64 `json:"idle_rss_bytes,omitempty"`
	// Background is set if the run had background connections.
	Background *Background `json:"background,omitempty"`
}

// Result has the measurements of one kind of operation in a phase, for one target.
type Result struct {
	Target string `json:"target"`
	// Op is the operation. For a mixed load there are also results for mixed.get and so on.
	Op          string `json:"op"`
	Size        int64  `json:"size"`
	Concurrency int    `json:"concurrency"`
	// Ops is the number of successful operations. Bytes counts the contents of objects, and Items
	// the listed keys.
	Ops   int64 `json:"ops"`
	Bytes int64 `json:"bytes"`
	Items int64 `json:"items,omitempty"`
	// Seconds is the duration of the load, on which rates are based.
	Seconds      float64           `json:"seconds"`
	OpsPerSec    float64           `json:"ops_per_second"`
	MiBPerSec    float64           `json:"mib_per_second"`
	ItemsPerSec  float64           `json:"items_per_second,omitempty"`
	LatencyMS    Latency           `json:"latency_ms"`
	SliceRates   []float64         `json:"slice_ops_per_second,omitempty"`
	Errors       map[string]int64  `json:"errors,omitempty"`
	ErrorSamples map[string]string `json:"error_samples,omitempty"`
	Server       *Cost             `json:"server,omitempty"`
	ClientCPU    float64           `json:"client_cpu_seconds,omitempty"`
	// RefusalMS is the latency of the operations that got 503 SlowDown, if there were any.
	RefusalMS *Latency `json:"refusal_ms,omitempty"`
}

// Cost is the CPU time and memory that a local server has used in a phase.
type Cost struct {
	CPUSeconds float64 `json:"cpu_seconds"`
	// CPUPerOp is in microseconds. CPUPerGiB is in seconds, or 0 without bytes.
	CPUPerOp  float64 `json:"cpu_us_per_op"`
	CPUPerGiB float64 `json:"cpu_seconds_per_gib,omitempty"`
	// RSS is the peak memory under load, in bytes.
	RSS int64 `json:"rss_bytes"`
}

func newReport(cfg Config) Report {
	r := Report{Format: Format, Version: Version, Started: time.Now().UTC(), Machine: describeMachine(), Settings: cfg.Settings}
	for _, t := range cfg.Targets {
		r.Targets = append(r.Targets, TargetReport{Name: t.Name, Endpoint: t.Endpoint, TLS: t.TLS, Local: len(t.Pids) > 0})
	}
	return r
}

// results returns the result of a phase, followed by those of each kind for a mixed load.
func (r *runner) results(s *side, m *measured, after usage, op string, size int64) []Result {
	total := m.tallies.total()
	whole := newResult(s.target.Name, op, size, r.cfg.Settings.Concurrency, total, m.loaded)
	whole.SliceRates = m.rates
	whole.ClientCPU = m.client.Seconds()
	if len(s.target.Pids) > 0 {
		whole.Server = newCost(after.cpu-m.before.cpu, max(m.peak, after.rss), total.ops, total.bytes)
	}
	out := []Result{whole}
	if op == OpMixed {
		kinds := make([]string, 0, len(m.tallies))
		for k := range m.tallies {
			kinds = append(kinds, k)
		}
		slices.Sort(kinds)
		for _, k := range kinds {
			out = append(out, newResult(s.target.Name, k, size, r.cfg.Settings.Concurrency, m.tallies[k], m.loaded))
		}
	}
	return out
}

func newResult(target, op string, size int64, concurrency int, t *tally, loaded time.Duration) Result {
	sec := max(loaded.Seconds(), 1e-9)
	res := Result{
		Target: target, Op: op, Size: size, Concurrency: concurrency,
		Ops: t.ops, Bytes: t.bytes, Seconds: sec, OpsPerSec: float64(t.ops) / sec,
		MiBPerSec: float64(t.bytes) / sec / (1 << 20), LatencyMS: summarize(t.latency),
	}
	if op == OpList {
		res.Items, res.ItemsPerSec = t.items, float64(t.items)/sec
	}
	if t.refusals != nil {
		res.RefusalMS = new(summarize(t.refusals))
	}
	res.Errors, res.ErrorSamples = t.errorsOrNil()
	return res
}

func newCost(cpu time.Duration, rss, ops, bytes int64) *Cost {
	c := &Cost{CPUSeconds: cpu.Seconds(), RSS: rss}
	if ops > 0 {
		c.CPUPerOp = cpu.Seconds() * 1e6 / float64(ops)
	}
	if bytes > 0 {
		c.CPUPerGiB = cpu.Seconds() / (float64(bytes) / (1 << 30))
	}
	return c
}

// Failures returns the number of failed operations, and whether one of them has returned wrong
// data.
func (r Report) Failures() (n int64, corrupt bool) {
	for _, res := range r.Results {
		if strings.HasPrefix(res.Op, OpMixed+".") {
			continue // included in the total
		}
		for code, k := range res.Errors {
			n += k
			corrupt = corrupt || code == "Corrupt"
		}
	}
	return n, corrupt
}

// Write writes the report as indented JSON.
func (r Report) Write(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

// maxReport is the maximum size of a report for Read.
const maxReport = 64 << 20

// Read reads a report. It returns an error if the version is newer than Version.
func Read(r io.Reader) (Report, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxReport+1))
	if err != nil {
		return Report{}, err
	}
	if len(b) > maxReport {
		return Report{}, fmt.Errorf("bench: report has more than %d bytes", maxReport)
	}
	var rep Report
	if err := json.Unmarshal(b, &rep); err != nil {
		return Report{}, fmt.Errorf("bench: not a report: %w", err)
	}
	switch {
	case rep.Format != Format:
		return Report{}, fmt.Errorf("bench: not a report: format is %q, want %q", rep.Format, Format)
	case rep.Version > Version:
		return Report{}, fmt.Errorf("bench: report has version %d, this release supports up to %d", rep.Version, Version)
	case rep.Version < 1:
		return Report{}, errors.New("bench: report has no version")
	}
	return rep, nil
}

// FormatSize formats a number of bytes like 64KiB.
func FormatSize(n int64) string {
	for _, u := range []struct {
		n int64
		s string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n >= u.n && n%u.n == 0 {
			return strconv.FormatInt(n/u.n, 10) + u.s
		}
	}
	return strconv.FormatInt(n, 10) + "B"
}
