package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/console/web"
)

// This file computes the geometry of graphs. x is the number of an interval, and y runs from 0 at the top to 100.

const noValue = "–"

// unit formats values. base is the factor between its prefixes.
type unit struct {
	base   float64
	format func(float64) string
}

func shortSize(v float64) string { return strings.Replace(web.Size(int64(v)), ".0 ", " ", 1) }

// roundUp returns a number of at least v that is round, also when halved.
func (u unit) roundUp(v float64) float64 {
	prefix := math.Pow(u.base, math.Floor(math.Log(v)/math.Log(u.base)))
	for decade := 1.0; decade <= 100; decade *= 10 {
		for _, digit := range []float64{1, 2, 3, 4, 6, 8} {
			if round := digit * decade * prefix; round >= v {
				return round
			}
		}
	}
	return prefix * u.base
}

type graph struct {
	// Basis states what the summaries of the lines are.
	Title, Basis string
	Lines        []line
	// Top and Middle label the axis. They are empty if no value is above zero.
	Top, Middle string
}

type line struct {
	// Summary is the value for the whole period, in the unit of the axis. Only a rate has a Total.
	Name, Summary, Total string
	// Stroke and Area are SVG paths. Readings has the formatted values, separated by "|".
	Stroke, Area, Readings string
	// values has NaN where nothing is known.
	values []float64
}

func newGraph(title, basis string, u unit, lines ...line) graph {
	g, top := graph{Title: title, Basis: basis, Lines: lines}, 0.0
	for _, l := range lines {
		if peak := slices.MaxFunc(l.values, cmp.Compare); peak > top {
			top = u.roundUp(peak)
			g.Top, g.Middle = u.format(top), u.format(top/2)
		}
	}
	for i := range lines {
		lines[i].plot(u, cmp.Or(top, 1))
	}
	return g
}

// plot leaves a gap where nothing is known. A run of values spans its whole intervals, so that a single one is visible.
func (l *line) plot(u unit, top float64) {
	readings := slices.Repeat([]string{noValue}, len(l.values))
	run, first := "", 0
	for x, v := range l.values {
		if math.IsNaN(v) {
			continue
		}
		readings[x] = u.format(v)
		y := 100 - 100*v/top
		if run == "" {
			run, first = fmt.Sprintf("M%d %.1f", x, y), x
		}
		run += fmt.Sprintf("L%d.5 %.1f", x, y)
		if x+1 == len(l.values) || math.IsNaN(l.values[x+1]) {
			l.Stroke += run + "h.5"
			l.Area += fmt.Sprintf("%sh.5V100H%dz", run, first)
			run = ""
		}
	}
	l.Readings = strings.Join(readings, "|")
}

// tick is a label of the time axis.
type tick struct {
	Time    time.Time
	Percent int
}

// ticksOf returns up to four round times, but none that would stick out at the right.
func ticksOf(r activity.Range) (ticks []tick) {
	for i := range r.Count * 97 / 100 {
		if t := r.At(i); t.Truncate(r.Step * time.Duration(r.Count) / 4).Equal(t) {
			ticks = append(ticks, tick{t.UTC(), 100 * i / r.Count})
		}
	}
	return ticks
}
