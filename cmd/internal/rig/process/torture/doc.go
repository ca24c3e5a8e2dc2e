// Package torture tests a catena process under load with kills, power cuts and lost directories.
// The writers of package load record what was acknowledged. After each round, the package
// checks that no acknowledged write is lost and no partial write is visible.
//
// A siege runs the attacks of package siege and measures how they affect normal clients.
//
// ClusterModes run several processes with package harness, under the clients of load.Rivals.
//
// All runs also have the load of package versions, except sieges and the modes failover, changes and shards.
package torture
