// Package events has the commands for the targets of events and for the rules of buckets, and `catena watch`.
package events
