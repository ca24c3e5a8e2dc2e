// Package ticks aligns the periodic timers of a process, so that they expire together.
//
// Each expiry wakes several threads of an idle process, which costs more than most periodic work. Aligned timers share
// one wake-up. Each process has its own phase, so the nodes of a cluster do not all send at the same instant.
//
// The fake clock of package synctest is not aligned. Both functions then behave like time.After, so tests stay reproducible.
package ticks
