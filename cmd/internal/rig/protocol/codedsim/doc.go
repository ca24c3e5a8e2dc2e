// Package codedsim simulates a coding group with random faults, and explores all states of small ones. chain/CODING.md has the
// rules, and describes both.
//
// The server's own code makes all decisions. Members are data.Replicas, the masters are master/state with its planner, and writers,
// readers and comparisons call chain.Map and chain/coded. This package replaces only the drivers between them. It is not part of
// chain/chaintest, whose network and disks it uses, because nothing below chain may import the masters.
package codedsim
