// Package audithook delivers the records of the audit log to a webhook, without ever delaying the caller.
//
// Records wait only in memory. Each arrives at least once and in no fixed order, or it is counted as lost. The receiver learns of
// losses through marks, which are extra records:
//   - Start is sent when the process starts.
//   - Gap has the number of records that were lost since then.
//   - Stop is sent when the process stops, and only if nothing waits and the receiver knows of each loss.
//
// The counts end with the process. So a receiver that gets a Start and no Stop must assume that records are missing.
package audithook
