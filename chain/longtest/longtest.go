package longtest

import (
	"flag"
	"os"
	"strings"
	"testing"
)

// Enabled reports whether long tests run. The flags must have been parsed.
func Enabled() bool {
	return os.Getenv("LONG_TESTS") != "" || flag.Lookup("test.run").Value.String() != ""
}

// Skip skips a test unless long tests run.
func Skip(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("long test: set LONG_TESTS=1, or select it with -run")
	}
}

// Short reports whether a test should use its small size. That is the case with -short, and unless long tests run.
func Short() bool { return testing.Short() || !Enabled() }

// Sample is for the TestMain of a package in which most tests are long. Unless long tests run, it selects only the named tests, and
// returns true. Enabled then returns true as well.
func Sample(names ...string) bool {
	if flag.Parse(); Enabled() {
		return false
	}
	if err := flag.Set("test.run", "^("+strings.Join(names, "|")+")$"); err != nil {
		panic(err) // the flag accepts any string
	}
	return true
}
