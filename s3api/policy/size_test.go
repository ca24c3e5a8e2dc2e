package policy

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSizeIsCloseToTheHeapInUse(t *testing.T) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools keep their contents for one more cycle
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for _, values := range []string{strings.Repeat("1,", 50_000) + "1", `"` + strings.Repeat("? ", 50_000) + `"`, `"` + strings.Repeat("${a:b}", 20_000) + `"`} {
		before := heap()
		p, err := Parse(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringLike":{"a:b":[`+values+`]}}}}`, IdentityPolicy)
		require.NoError(t, err)
		require.InEpsilon(t, heap()-before, p.Size(), 0.5)
	}
}
