// Package master runs the masters of a process. It consists of a Raft voter
// (hashicorp/raft) in each of up to three directories, the replicated state machine
// (package state), and a driver that plans configuration changes and publishes the
// cluster map. With a Network, three or five voters are spread over the nodes, and
// package client sends them the reports of each node's stores.
//
// Terms: a voter is one Raft server and the files in its directory. Its Raft id is
// the id of the store in the same directory. After its first I/O error a voter is
// dead and is not used again. A spare is a directory without a voter. The driver
// acts on the leader.
//
// Server joins these parts, each of which owns its state:
//   - localVoters opens, runs and stops the voters of this process.
//   - guard ends voters that hang or have died, and starts elections.
//   - nodes tracks the other nodes, and package observer the stores and replicas.
//   - driver commits the changes of chains, nodes and voters.
//   - publisher passes maps to subscribers, and recorder the list of voters to Config.OnVoters.
//
// Guarantees:
//   - Configurations change only through committed log entries.
//   - Losing one of three directories loses no data. If all voters are local, it
//     interrupts the masters for less than a second.
//   - Observations (store health, replica reports) are not written to the log.
//   - Chains keep serving while there is no leader.
//
// DESIGN.md explains the decisions.
package master
