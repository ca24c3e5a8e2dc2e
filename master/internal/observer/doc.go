// Package observer collects what stores and replicas report to the masters, and turns it into the planner's input.
//
// Nothing here is written to the log. An Observer has no goroutine, and is safe for concurrent use.
package observer
