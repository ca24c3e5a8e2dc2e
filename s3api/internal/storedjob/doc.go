// Package storedjob keeps the progress of a job as JSON in a setting of its bucket, so that any gateway can resume it after a restart.
//
// Nothing locks a job. Each change names the revision that it is based on, and fails with KindConflict if the job has changed since.
// So two gateways may do the same work, which must be harmless, but only one of them records it.
package storedjob
