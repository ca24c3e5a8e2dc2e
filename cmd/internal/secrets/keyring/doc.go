// Package keyring holds the keys of a running node. It opens and seals them with the outside root key, and replaces them on all nodes.
//
// # Replacement
//
// The masters' map decides which keys are in force. It has only their generation and digest. The node that gets the command
//
//  1. announces the digest of the new keys in the map, by compare-and-set;
//  2. offers the keys to the masters and gateways, which store them as keys.next;
//  3. commits the digest once most voters have stored them, again by compare-and-set.
//
// A node that sees the commit uses its keys.next, or fetches the keys from another node. Gateways then seal the records again.
//
// # Invariants
//
//   - Nothing is sealed with new keys before the commit, and new keys include all earlier cluster secrets. So a crash loses nothing.
//   - An announcement displaces an earlier one, which then cannot commit. So one file keys.next is enough.
//   - A node accepts only keys whose digest is in its map, and never goes back to an earlier generation.
//   - A node passes on only keys that its map names, and only to the masters and gateways in that map. A node that was
//     locked out or removed before the announcement gets none. No message or record has new keys under old ones.
//   - Sealed keys are passed on sealed, so a node's certificate does not suffice to read them.
package keyring
