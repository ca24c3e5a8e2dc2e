// Package server assembles and runs a server process.
//
// server.go starts and stops it. parts.go has its masters and stores, node.go its network, and gateway.go its S3 gateway.
// dirs.go opens the data directories, disks*.go look after them while the server runs, and view.go reports on them.
package server
