// Package replicas opens the stores of stopped processes and compares the replicas of each chain.
// Reads through a gateway reach only the tail of a tablet and one copy of a chunk, so they cannot
// find a replica that has diverged.
//
// It also counts the chunks that are below the factor, as a check of the status. A server that is
// built with the tag census lists its chunks while it runs.
package replicas
