// Package mailbox has the queue of a replica. Sending never blocks: replicas send
// to each other in both directions, so blocking could deadlock. The in-flight windows of
// the state machines bound its length, and maxReceived what the network adds.
package mailbox
