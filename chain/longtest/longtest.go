package longtest

import (
	"flag"
	"os"
	"strings"
	"testing"
)

// isSample is set once Sample has selected the tests.
var isSample bool

// Enabled reports whether long tests run. The flags must have been parsed.
func Enabled() bool {
	return os.Getenv("LONG_TESTS") != "" || !isSample && flag.Lookup("test.run").Value.String() != ""
}

// Skip skips a test unless long tests run.
func Skip(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("long test: set LONG_TESTS=1, or select it with -run")
	}
}

// Short reports whether a test should use its small size. It returns true with -short, or if long tests are disabled.
func Short() bool { return testing.Short() || !Enabled() }

// Sample selects only the named tests, unless long tests run. Call it from TestMain.
//
// One of the named tests must call Skip. Go's test cache sees only the variables that running tests read, so it
// would otherwise take the sample for a full run.
func Sample(names ...string) {
	if flag.Parse(); Enabled() {
		return
	}
	if err := flag.Set("test.run", "^("+strings.Join(names, "|")+")$"); err != nil {
		panic(err) // the flag accepts any string
	}
	isSample = true
}
