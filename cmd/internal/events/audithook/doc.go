// Package audithook delivers the records of the audit log to a sink, without ever delaying the caller.
//
// Records wait only in memory. Each arrives at least once and in no fixed order, or it is counted as lost and a Gap tells the receiver.
// The counts end with the process. So a Start and a Stop frame each run, and the Stop is sent only if nothing waits and each loss is marked.
// A receiver that has no Stop for a run must assume that records are missing.
package audithook
