// Package nats sends events to a NATS subject.
//
// With JetStream, a message is confirmed when a stream has stored it, and its id lets the stream drop repeats.
// Without JetStream, it is confirmed when the server has read it. The server stores nothing then, so an absent subscriber misses it.
package nats
