//go:build compat

package compat

import (
	"cmp"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMetrics(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *tree) {
		was := scrape(t, old.start(t, old, true), nil)
		requireKept(t, was, scrape(t, today.start(t, old, true), was))
	})
}

var (
	declaration = regexp.MustCompile(`(?m)^compat_declared\{labels="(.*)",name="(\w+)",type="(\w*)"\}`)
	sampleType  = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
)

// scrape returns the labels and types of the registered metrics. Only vectors have a type before their first sample,
// so it waits for samples of the others: those in want, or all.
func scrape(t *testing.T, s server, want facts) facts {
	found := facts{}
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		code, text, err := s.AdminGet(t.Context(), "/metrics")
		require.NoError(t, err)
		require.Equal(t, 200, code, text)
		sampled := map[string]string{}
		for _, m := range sampleType.FindAllStringSubmatch(text, -1) {
			sampled[m[1]] = m[2]
		}
		var pending []string
		for _, m := range declaration.FindAllStringSubmatch(text, -1) {
			found["metric "+m[2]] = "labels {" + m[1] + "}"
			name := "sample or type of metric " + m[2]
			if kind := cmp.Or(sampled[m[2]], m[3]); kind != "" {
				found[name] = kind
			} else if found[name] == "" && (want == nil || want[name] != "") {
				pending = append(pending, m[2])
			}
		}
		if len(pending) == 0 {
			return found
		}
		if time.Now().After(deadline) {
			t.Logf("no samples of %v", pending)
			return found
		}
	}
}
