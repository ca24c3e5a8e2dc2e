// Package reports tells the planner what replicas have reported about themselves and about each other.
// It decides in which epochs, and from which senders, each kind of report counts.
package reports
