// Package compat checks that programs written against a release keep working. It has only tests:
//
//	go test -tags compat -count=1 ./cmd/internal/rig/process/compat
//
// Each test observes a release of release.All and the work tree in the same way, and requires all that the release offers.
// No file lists the expected names, so no edit can hide a loss.
//
//	commands, flags   cobra's tree, including what the help hides
//	settings          what `catena config` makes of sample values, in each variable and each key of the file
//	routes            the paths among the binary's string constants that a server answers
//	metrics           names, types and labels in the registry, including metrics without samples
//	JSON              the types that reach encoding/json, and what a script of commands prints
//	Go                apidiff, for all packages that are not internal
//	samples           the bytes of the newest release's golden samples
//
// The program in inspect reads the sources, and supplies a probe that shows the commands and the registry.
//
// To replace an interface, keep its old form in the file deprecated.go of its package. Constants may change their values
// only if they are limits or the newest level: see mayChangeValue in inspect. A Go name that a later release has already
// broken must either work again or be listed in docs/dev/go-names.md.
package compat
