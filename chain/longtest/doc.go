// Package longtest keeps `go test ./...` short. Long tests run only if the variable LONG_TESTS is set, as it is
// in the gate, or if -run selects tests by name.
package longtest
