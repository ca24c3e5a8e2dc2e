// Package client connects a node to the masters on other nodes. It sends them heartbeats with the reports of the
// node's stores, follows the cluster map, and passes operators' orders to the leader.
//
// A node has a link to each other node with a voter, and does not need to know the leader. So a new leader has
// heard from every node before it is elected, and its first map reaches all of them at once.
//
// Guarantees:
//   - No method that a store calls blocks, and no process stops because the masters are silent.
//   - Subscribers get maps in the order of their versions, and only after Config.Save has returned or has had
//     a second to do so. Only routine changes of members are delivered before they are saved.
//   - A node takes maps only from nodes whose certificates have the master role. These serve their newest
//     map with or without a voter, also while there is no leader.
package client
