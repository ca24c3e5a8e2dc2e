// Package live shows events as they happen, with MinIO's listen call, and reports reads to the targets of rules.
//
// Nothing here is stored. Each node has a [Hub], which learns of the writes that the node's gateway and its expiry send, from their
// commands and answers. A gateway with listeners follows the hubs of the other nodes with a long poll each, and adds their events to
// its own hub. A listener is a queue in that hub.
//
// Rules:
//
//   - Without a queue, a write costs one atomic load. With one, it never waits for a reader or for the network.
//   - All queues of a node share a bound. A queue that would lose an event is closed instead, and its stream breaks.
//   - An event is authorized when it is sent, with the rights that the listener has then.
//   - The stream misses the writes of a node while this gateway cannot reach it for longer than a lease, and those whose sender got
//     no answer. The writes of different gateways have no order, except that of their sequencers.
package live
