package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

const metricsDocument = "../../docs/reference/metrics.md"

var metricName = regexp.MustCompile(`\bcatena_\w*[a-z]\b`)

// metric is a row of the document. Its type is empty if the server has no sample that shows it.
type metric struct{ typ, labels, help string }

// TestReferenceOfMetrics keeps the document equal to the registry.
func TestMetricsFollowTheNamingRule(t *testing.T) {
	for name, row := range listedMetrics(t) {
		if !strings.HasPrefix(row.help, "Deprecated: ") {
			assert.Empty(t, nameProblem(name, row.typ), name)
		}
	}
}

// An alert on a misspelt or renamed metric never fires.
func TestDocumentsNameOnlyListedMetrics(t *testing.T) {
	listed := listedMetrics(t)
	histogramPart := regexp.MustCompile(`_(sum|count|bucket)$`)
	require.NoError(t, filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return nil // a server may run in the tree and delete files
		}
		text, err := os.ReadFile(path)
		for _, name := range metricName.FindAllString(string(text), -1) {
			isListed := listed[name].typ != "" || listed[histogramPart.ReplaceAllString(name, "")].typ == "histogram"
			assert.True(t, isListed, "%s names %s, which is not a metric", path, name)
		}
		return err
	}))
}

func TestNamingRuleOfMetrics(t *testing.T) {
	for name, typ := range map[string]string{
		"catena_gc_chunks_total": "counter", "catena_store_bytes": "gauge", "catena_store_reads": "counter", "catena_store_reads_total": "gauge",
		"catena_master_bytes_missing": "gauge", "catena_s3_wait_ms": "gauge", "catena_s3_request_latency": "histogram",
	} {
		assert.NotEmpty(t, nameProblem(name, typ), name)
	}
}

// nameProblem returns how a name breaks the rule catena_<role>_<thing>_<unit>, or "".
func nameProblem(name, typ string) string {
	parts := regexp.MustCompile(`^catena_(?:master|store|s3|node)_([a-z0-9_]+?)(_seconds|_bytes)?(_total)?$`).FindStringSubmatch(name)
	if parts == nil {
		return "the role must be master, store, s3 or node"
	}
	units := regexp.MustCompile(`(^|_)(seconds|bytes|total|[nmu]s|(nano|micro|milli)seconds|minutes|hours|days|[kmg]i?b|percent)(_|$)`)
	switch thing, unit, total := parts[1], parts[2], parts[3]; {
	case units.MatchString(thing):
		return "the unit must be seconds or bytes, and follow the thing"
	case (typ == "counter") != (total != ""):
		return "the names of counters, and no others, end in _total"
	case typ == "histogram" && unit == "":
		return "a histogram needs a unit"
	}
	return ""
}

// listedMetrics returns the rows of the document by name.
func listedMetrics(t *testing.T) map[string]metric {
	text, err := os.ReadFile(metricsDocument)
	require.NoError(t, err)
	rows := map[string]metric{}
	for _, m := range regexp.MustCompile("(?m)^\\| `(catena_\\w+)` \\| (counter|gauge|histogram) \\|([^|]*)\\| (.+) \\|$").FindAllStringSubmatch(string(text), -1) {
		require.NotContains(t, rows, m[1], "listed twice")
		rows[m[1]] = metric{typ: m[2], labels: strings.TrimSpace(m[3]), help: m[4]}
	}
	return rows
}

// exportedMetrics returns the metrics of a server with all roles, a network and TLS. It reads their descriptions, because a
// scrape lacks those without samples.
func exportedMetrics(t *testing.T) map[string]metric {
	reg := startFullServer(t)
	families, err := reg.Gather()
	require.NoError(t, err)
	types := map[string]string{}
	for _, f := range families {
		types[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	descs := make(chan *prometheus.Desc)
	go func() { reg.Describe(descs); close(descs) }()
	// A Desc shows its fields only as text.
	fields := regexp.MustCompile(`fqName: "(\w+)", help: (".*?"), .*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	value, word := regexp.MustCompile(`=".*?"`), regexp.MustCompile(`\w+`)
	out := map[string]metric{}
	for d := range descs {
		m := fields.FindStringSubmatch(d.String())
		if assert.NotNil(t, m, "%s", d) && !strings.HasPrefix(m[1], "go_") && !strings.HasPrefix(m[1], "process_") {
			help, err := strconv.Unquote(m[2])
			assert.NoError(t, err, "%s", d)
			labels := word.FindAllString(value.ReplaceAllString(m[3], "")+" "+m[4], -1)
			out[m[1]] = metric{typ: types[m[1]], labels: strings.Join(labels, ", "), help: help}
		}
	}
	return out
}

// startFullServer starts a server with every optional part, and returns its metrics.
func startFullServer(t *testing.T) *prometheus.Registry {
	c := config.Default()
	c.Dirs, c.StateDir, c.Tablets, c.DataChains = []string{t.TempDir()}, t.TempDir(), 1, 1
	c.Listen, c.TLSSelfSigned = freeAddr(t), true
	reg, stop := startServer(t, c)
	t.Cleanup(stop)
	return reg
}
