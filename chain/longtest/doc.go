// Package longtest keeps `go test ./...` short. A long test declares itself with Skip. It then runs only if the
// variable LONG_TESTS is set, as it is in .ci/long, or if -run selects tests by name without -short.
package longtest
