package harness

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutDropsOnlyAcrossItsSides(t *testing.T) {
	var all []*Node
	for _, name := range []string{"a", "b", "c"} {
		all = append(all, &Node{Host: &Host{Name: name}})
	}
	for want, cut := range map[string]Cut{
		"b>a:0 c>a:0 ":             {Side: all[:1], In: true},
		"a>b:9002 a>c:9002 ":       {Side: all[:1], Out: true, Dials: true},
		"c>a:0 c>b:0 a>c:0 b>c:0 ": {Side: all[:2], In: true, Out: true},
	} {
		got := ""
		for _, to := range all {
			for _, d := range cut.drops(to, all) {
				got += fmt.Sprintf("%s>%s:%d ", d.From.Name, to.Name, d.Port)
			}
		}
		require.Equal(t, want, got)
	}
}
