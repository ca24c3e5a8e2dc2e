package cluster

import (
	"math"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// period is a choice of the time axis.
type period struct {
	Name, Label  string
	length, step time.Duration
}

var periods = []period{
	{"hour", "Last hour", time.Hour, time.Minute},
	{"6h", "6 hours", 6 * time.Hour, 3 * time.Minute},
	{"day", "24 hours", 24 * time.Hour, 10 * time.Minute},
}

func (p Pages) showGraphs(r *web.Request) error {
	chosen := periods[max(slices.IndexFunc(periods, func(p period) bool { return p.Name == r.FormValue("period") }), 0)]
	now := time.Now()
	// The rate of an interval that has only just begun would jump.
	span := activity.Last(chosen.length, chosen.step, now.Add(-5*time.Second))
	series, covered := p.History(r.Context(), span)
	if st, err := adminapi.OpStatus.Call(r.Context(), p.API.Direct(r.Caller()), nil); err == nil { // otherwise the space is a few minutes old
		series.Samples[span.Count-1].Merge(&sample{Used: st.Space.Used, Free: st.Space.Free})
	}
	return r.Render("graphs", fields{
		"Periods": periods, "Chosen": chosen, "Range": span, "Ticks": ticksOf(span), "Graphs": timeline{span, series, now}.graphs(),
		"Coverage": covered, "Since": series.AllSince, "IsPartial": series.AllSince.After(span.Start),
	})
}

// timeline turns samples into lines.
type timeline struct {
	activity.Range
	activity.Series
	now time.Time
}

type sample = activity.Sample

func (t timeline) graphs() []graph {
	perSecond := unit{1000, func(v float64) string { return phrase.Rounded(v) + "/s" }}
	bytesPerSecond := unit{1024, func(v float64) string { return shortSize(v) + "/s" }}
	nanoseconds := unit{1000, func(v float64) string { return phrase.Latency(time.Duration(v)) }}
	return []graph{
		newGraph("Requests", "average", perSecond,
			t.rate("Reads", perSecond, humanize.Comma, func(s *sample) int64 { return s.Reads }),
			t.rate("Writes", perSecond, humanize.Comma, func(s *sample) int64 { return s.Writes })),
		newGraph("Throughput", "average", bytesPerSecond,
			t.rate("Sent", bytesPerSecond, web.Size, func(s *sample) int64 { return s.Sent }),
			t.rate("Received", bytesPerSecond, web.Size, func(s *sample) int64 { return s.Received })),
		newGraph("Latency", "whole period", nanoseconds, t.latency("Median", 0.5), t.latency("99th percentile", 0.99)),
		newGraph("Errors", "average", perSecond,
			t.rate("Client (4xx)", perSecond, humanize.Comma, func(s *sample) int64 { return s.ClientErrors }),
			t.rate("Server (5xx)", perSecond, humanize.Comma, func(s *sample) int64 { return s.ServerErrors })),
		newGraph("Used space", "latest", unit{1024, shortSize}, t.space("Used", func(s *sample) int64 { return s.Used })),
		newGraph("Free space", "latest", unit{1024, shortSize}, t.space("Free", func(s *sample) int64 { return s.Free })),
	}
}

// rate divides each count by the part of its interval that was recorded.
func (t timeline) rate(name string, u unit, format func(int64) string, count func(*sample) int64) line {
	l, total := line{Name: name}, int64(0)
	var seconds float64
	for i := range t.Samples {
		value, n := math.NaN(), count(&t.Samples[i])
		if recorded := min(t.now.Sub(t.At(i)), t.Step) - max(t.Since.Sub(t.At(i)), 0); recorded > 0 {
			value = float64(n) / max(recorded.Seconds(), 1)
			seconds += recorded.Seconds()
		}
		l.values, total = append(l.values, value), total+n
	}
	l.Summary, l.Total = u.format(float64(total)/max(seconds, 1)), format(total)
	return l
}

func (t timeline) latency(name string, quantile float64) line {
	l := line{Name: name, Summary: noValue}
	var total sample
	for i := range t.Samples {
		value := math.NaN()
		if d := t.Samples[i].FirstByte.Quantile(quantile); d > 0 {
			value = float64(d)
		}
		l.values = append(l.values, value)
		total.Merge(&t.Samples[i])
	}
	if d := total.FirstByte.Quantile(quantile); d > 0 {
		l.Summary = phrase.Latency(d)
	}
	return l
}

// space holds each measurement until the next one is overdue.
func (t timeline) space(name string, bytes func(*sample) int64) line {
	l, value := line{Name: name, Summary: noValue}, math.NaN()
	var measured time.Time
	for i := range t.Samples {
		if s := &t.Samples[i]; s.Used+s.Free > 0 {
			value, measured, l.Summary = float64(bytes(s)), t.At(i), web.Size(bytes(s))
		} else if t.At(i).Sub(measured) > 2*activity.SpaceInterval {
			value = math.NaN()
		}
		l.values = append(l.values, value)
	}
	return l
}
