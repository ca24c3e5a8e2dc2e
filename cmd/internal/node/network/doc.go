// Package network is the part of a daemon that connects it to the other nodes of its cluster: the
// join, the credentials, the listener, gossip, and the stored map.
//
// A new node calls [Joiner.Join] or [Joiner.Meet] from datadir.Open, and [Joiner.Store] before it forms its record.
// From then on, [Open] needs only the node's directories, so the node starts while all others are
// down.
//
// A joiner gets the newest map and the secrets that its roles need. A node that only has stores
// does not get the root keys.
//
// Every directory has these files, in the format of package dirfile, with mode 0600:
//
//   - map: the newest map, in the format of package mapcodec (version 2). Below chain.FeatureRepair, it is JSON
//     compressed with gzip (version 1). The copy with the highest version is used.
//   - gossip: the 32 bytes of the first gossip key. Nodes with the root keys derive it, and lack the file. Later keys are in the map.
package network
