package longtest

import (
	"flag"
	"os"
	"testing"
)

// Enabled reports whether long tests run. The flags must have been parsed.
func Enabled() bool {
	return os.Getenv("LONG_TESTS") != "" || flag.Lookup("test.run").Value.String() != "" && !testing.Short()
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

// SkipRace skips a test under the race detector, which makes it about ten times slower. It is for tests with only
// one goroutine, and for the longest simulations.
func SkipRace(t testing.TB) {
	t.Helper()
	if detectsRaces {
		t.Skip("does not run under the race detector")
	}
}
