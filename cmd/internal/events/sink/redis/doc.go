// Package redis sends events to Redis, in MinIO's two formats. A message is confirmed when the server has executed its command.
//
// The format namespace keeps a hash with the last event of each object. The format access appends each event to a list.
// No message is ever refused, because the lowest limit that Redis allows for a value, 1 MiB, is far above any event.
package redis
