package torture

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachFaultNeedsItsOwnReport(t *testing.T) {
	r := &damageRun{run: &run{}, found: coverage{}}
	fmt.Fprint(&r.log, `{"level":"ERROR","msg":"chunk damaged","object":"001"}`)
	for _, object := range []int{1, 2} {
		r.faults = append(r.faults, &fault{region: region{kind: regionChunk, object: object}, faultKind: bitFlip})
	}
	require.ErrorContains(t, r.checkReports(), "not reported")
	require.Equal(t, 1, r.res.Rounds)
	require.NotContains(t, r.found.missing(), "segment/flip/running")
	require.Subset(t, r.found.missing(), []string{"segment/flip/stopped", "record"})
}
