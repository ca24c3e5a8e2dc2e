// Package tabletcopy tests with three real servers that a large tablet regains its copy under writes.
//
//	go test -v -timeout 1h -run TabletRegains ./cmd/internal/rig/process/tabletcopy -mib 2048
//
// It needs about six times the tablet's size in the temporary directory. It prints rates, but does not judge them.
package tabletcopy
