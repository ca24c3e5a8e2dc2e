// Package live streams events to clients as they happen, with MinIO's listen call. It also passes the events of reads to package
// notify.
//
// Nothing here is stored. Each node has a [Hub], which gets an event for each write that the node's gateway or its lifecycle worker has
// made. A listener is a client with an open stream, and has a buffer in its gateway's hub. A gateway with listeners also polls the hubs
// of the other nodes, and adds their events to its own.
//
// Rules:
//
//   - Without a buffer, a write costs one atomic load. With one, it never waits for a listener or for the network.
//   - All buffers of a node share a memory limit. A buffer that would lose an event is closed instead, and its stream breaks.
//   - An event is authorized when it is sent, with the rights that the listener has then.
//   - The stream misses the writes of a node that this gateway cannot reach for longer than sessionTimeout. It also misses a write
//     whose gateway got no answer from the tablet.
//   - The events from different gateways can arrive in any order. Their sequencers show the order for each key.
package live
