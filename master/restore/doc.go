// Package restore brings the masters back from a backup after most of their logs are lost.
//
// One node runs a [Job]. It asks all nodes for a survey of what they have persisted, until no needed answer is missing.
// That changes nothing. It then asks again with a new recovery number, which each node's [Witness] stores before it answers.
// From then on, the node ignores earlier masters. The job builds a state from these answers and starts a new log with it.
//
// Package state has the rules for that, and ../DESIGN.md the reasons.
package restore
