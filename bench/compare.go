package bench

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// Ratio compares an operation of endpoint B with that of endpoint A. Each ratio is B/A, or 0 if it
// is unknown. For rates, more is better; for times, CPU and memory, less is.
type Ratio struct {
	Op          string  `json:"op"`
	Size        int64   `json:"size"`
	Concurrency int     `json:"concurrency"`
	OpsPerSecA  float64 `json:"ops_per_second_a"`
	OpsPerSecB  float64 `json:"ops_per_second_b"`
	Rate        float64 `json:"rate"`
	P50         float64 `json:"p50"`
	P99         float64 `json:"p99"`
	CPUPerOp    float64 `json:"cpu_per_op"`
	RSS         float64 `json:"rss"`
	// SliceLow and SliceHigh are the smallest and the largest ratio of the rates of adjacent
	// slices. If 1 is between them, the difference is noise.
	SliceLow  float64 `json:"slice_low"`
	SliceHigh float64 `json:"slice_high"`
	// ErrorsA and ErrorsB are the numbers of failed operations.
	ErrorsA int64 `json:"errors_a"`
	ErrorsB int64 `json:"errors_b"`
}

// Compare returns the ratios for all operations that both a and b have. paired must be set if both
// come from the same run, in which slices alternate.
func Compare(a, b []Result, paired bool) []Ratio {
	var out []Ratio
	for _, x := range a {
		i := slices.IndexFunc(b, func(y Result) bool { return x.Op == y.Op && x.Size == y.Size && x.Concurrency == y.Concurrency })
		if i < 0 {
			continue
		}
		y := b[i]
		r := Ratio{
			Op: x.Op, Size: x.Size, Concurrency: x.Concurrency, OpsPerSecA: x.OpsPerSec, OpsPerSecB: y.OpsPerSec,
			Rate: ratio(y.OpsPerSec, x.OpsPerSec), P50: ratio(y.LatencyMS.P50, x.LatencyMS.P50), P99: ratio(y.LatencyMS.P99, x.LatencyMS.P99),
			ErrorsA: count(x.Errors), ErrorsB: count(y.Errors),
		}
		if x.Server != nil && y.Server != nil {
			r.CPUPerOp = ratio(y.Server.CPUPerOp, x.Server.CPUPerOp)
			r.RSS = ratio(float64(y.Server.RSS), float64(x.Server.RSS))
		}
		if paired && len(x.SliceRates) > 1 && len(x.SliceRates) == len(y.SliceRates) {
			r.SliceLow, r.SliceHigh = extremes(x.SliceRates, y.SliceRates)
		}
		out = append(out, r)
	}
	return out
}

// ratio returns b/a, or 0 if one of them is unknown.
func ratio(b, a float64) float64 {
	if a <= 0 || b <= 0 {
		return 0
	}
	return b / a
}

func extremes(a, b []float64) (low, high float64) {
	for i := range a {
		q := ratio(b[i], a[i])
		if i == 0 {
			low, high = q, q
		}
		low, high = min(low, q), max(high, q)
	}
	return low, high
}

func count(errs map[string]int64) (n int64) {
	for _, k := range errs {
		n += k
	}
	return n
}

// Sides returns two lists of results to compare, with their names. They are from one report with
// two targets, or from the first targets of two reports.
func Sides(reports ...Report) (nameA, nameB string, a, b []Result, paired bool, err error) {
	switch {
	case len(reports) == 1 && len(reports[0].Targets) == 2:
		r := reports[0]
		nameA, nameB = r.Targets[0].Name, r.Targets[1].Name
		return nameA, nameB, resultsOf(r, nameA), resultsOf(r, nameB), true, nil
	case len(reports) == 1:
		return "", "", nil, nil, false, errors.New("bench: the only report has one endpoint: nothing to compare it with")
	case len(reports) == 2 && len(reports[0].Targets) > 0 && len(reports[1].Targets) > 0:
		nameA, nameB = reports[0].Targets[0].Name, reports[1].Targets[0].Name
		return nameA, nameB, resultsOf(reports[0], nameA), resultsOf(reports[1], nameB), false, nil
	}
	return "", "", nil, nil, false, fmt.Errorf("bench: cannot compare %d reports", len(reports))
}

func resultsOf(r Report, target string) (out []Result) {
	for _, res := range r.Results {
		if res.Target == target {
			out = append(out, res)
		}
	}
	return out
}

// WriteRatios prints ratios as a table.
func WriteRatios(w io.Writer, nameA, nameB string, rs []Ratio) error {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(t, "op\tsize\tops/s %s\tops/s %s\tratio\tslices\tp50\tp99\tCPU/op\tmemory\terrors\t\n", nameA, nameB)
	for _, r := range rs {
		spread := ""
		if r.SliceHigh > 0 {
			spread = fmt.Sprintf("%.2f-%.2f", r.SliceLow, r.SliceHigh)
		}
		errs := ""
		if r.ErrorsA+r.ErrorsB > 0 {
			errs = fmt.Sprintf("%d/%d", r.ErrorsA, r.ErrorsB)
		}
		fmt.Fprintf(t, "%s\t%s\t%.1f\t%.1f\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", r.Op, sizeCell(r.Op, r.Size), r.OpsPerSecA, r.OpsPerSecB,
			times(r.Rate), spread, times(r.P50), times(r.P99), times(r.CPUPerOp), times(r.RSS), errs)
	}
	return t.Flush()
}

func times(f float64) string {
	if f == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2fx", f)
}

func sizeCell(op string, size int64) string {
	if op == OpList {
		return "-"
	}
	return FormatSize(size)
}

// WriteResults prints results as a table.
func WriteResults(w io.Writer, rs []Result) error {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "target\top\tsize\tops/s\tMiB/s\tp50 ms\tp90 ms\tp99 ms\tmax ms\tCPU us/op\tCPU s/GiB\tRSS MiB\terrors\t")
	for _, r := range rs {
		cpu, gib, rss := "-", "-", "-"
		if r.Server != nil {
			cpu, rss = fmt.Sprintf("%.0f", r.Server.CPUPerOp), fmt.Sprintf("%d", r.Server.RSS>>20)
			if r.Server.CPUPerGiB > 0 {
				gib = fmt.Sprintf("%.2f", r.Server.CPUPerGiB)
			}
		}
		l := r.LatencyMS
		fmt.Fprintf(t, "%s\t%s\t%s\t%.1f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%s\t%s\t%s\t%s\t\n", r.Target, r.Op, sizeCell(r.Op, r.Size), r.OpsPerSec, r.MiBPerSec,
			l.P50, l.P90, l.P99, l.Max, cpu, gib, rss, errorCell(r.Errors)+refusalCell(r.RefusalMS))
	}
	return t.Flush()
}

// refusalCell formats the latency of refusals, which may be nil.
func refusalCell(l *Latency) string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf(" (refused after %.0f ms, p99 %.0f ms)", l.P50, l.P99)
}

// errorCell formats errors like "SlowDown:3 Timeout:1".
func errorCell(errs map[string]int64) string {
	var out []string
	for code, n := range errs {
		out = append(out, fmt.Sprintf("%s:%d", code, n))
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}
