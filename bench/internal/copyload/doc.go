// Copyload has the parts of bench/replicate that a shell cannot provide.
//
//	copyload -source URL -target URL await
//	copyload -source URL -target URL -objects N lag
//	copyload -listen ADDRESS -target URL -delay TIME -mbit N link
//
// A URL has the form http://ADDRESS/BUCKET. All servers have the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
//
// The mode await returns once the target has each key of the source. The mode lag writes objects one after another, and prints how long each
// takes to appear at the target. The mode link forwards connections like a long, narrow line, until it is killed.
package main
