// Package notify is the service that sends the events of buckets to their targets. It runs on each gateway.
//
// A target is a place that gets events, such as a webhook. An operator adds it, and the service stores it in the registry. The rules of
// a bucket select events for targets. They are stored in the bucket's subscribers, one for each target. A feed is one subscriber of one
// bucket, and its backlog is the change rows that wait for delivery.
//
// The service has one sender for each target. The pump hands it the rows, and it passes them as messages to the target's sink. The
// service also reports on each target for the whole cluster. ../DESIGN.md has the rules that it follows.
package notify
