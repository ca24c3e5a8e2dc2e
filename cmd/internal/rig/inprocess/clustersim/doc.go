// Package clustersim runs masters, stores, and the objects.Backend of a gateway in one process, on
// disks in memory. It is for tests and long campaigns.
//
// A Cluster simulates a machine with disks and at most one server Process at a time. The process
// can be stopped, killed, lose its power, and be started again. A Disk can fail while the process
// runs. Between two processes, it can be pulled out, put back, or replaced with an empty one.
//
// A power cut affects all disks at the same instant. The next process does not see what the old one
// writes after the cut. Alive becomes false before the cut, so a response that a client got while
// Alive was true was sent before the cut.
//
// A Fleet connects several such machines by a network in memory, which can be partitioned.
// RunTrial runs a fleet under random faults. CAMPAIGN.md describes that campaign and its seeded bugs.
//
// A Load runs the clients of package load against a process. A trial also runs those of package versions.
// A Site is a target to which the gateways replicate.
//
// The package uses no sockets or files, and takes the time only from package time. So it can run
// inside a testing/synctest bubble. Tests in which a disk fails use objectd/bubbletest for this. In
// a bubble, time passes only while all goroutines wait. Therefore a power cut is scheduled by a
// number of calls and not by a time.
//
// To run a campaign on one machine:
//
//	CLUSTERSIM_ROUNDS=1000 CLUSTERSIM_SEED=7 go test -run TestNemesis -timeout 0 ./cmd/internal/rig/inprocess/clustersim
//
// CLUSTERSIM_LOG=1 shows the logs. The seed determines the faults, but not the interleaving.
package clustersim
