// Package coded makes the decisions of a coding group that span its positions: which shards a member must restore, and when a
// reader may conclude that a chunk is gone. ../CODING.md has the rules.
//
// The package is pure. objectd and its client supply the I/O, and cmd/internal/rig/protocol/codedsim runs the same code in a simulation.
package coded
