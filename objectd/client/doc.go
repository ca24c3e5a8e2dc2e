// Package client gives gateways and workers access to replicas. It sends commands to the head
// of the tablet that owns a key and queries to its tail, and reads and writes chunks on data
// chains and in coding groups. It routes requests by the newest map.
//
// If a request was refused without any effect, the client retries it with backoff. If a command
// may have taken effect, the client sends it again only as a repeat of the same command.
//
// A chain that has failed for a while counts as down. Callers hold turns and slots that other chains need too, so only
// one call at a time tries such a chain, and the others end at once.
package client
