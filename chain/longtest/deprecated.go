package longtest

import "flag"

// Sample parses the flags. It selects no tests, so all run except those that call Skip.
//
// Deprecated: Call Skip in each long test.
func Sample(names ...string) { flag.Parse() }
