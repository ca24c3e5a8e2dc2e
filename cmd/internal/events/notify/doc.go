// Package notify is the service that sends the events of buckets to their targets. It runs on each gateway.
//
// It keeps the targets in the registry, changes the rules of buckets, hands the rows of the pump to sinks, and reports on each target
// for the whole cluster. ../DESIGN.md has the rules that it follows.
package notify
