// Package polled runs jobs that take longer than one request may. The client starts a job, and then polls it by its id.
//
// Jobs live only in the memory of one process. A job that nobody polls is cancelled, so work stops soon after its client has gone.
package polled
