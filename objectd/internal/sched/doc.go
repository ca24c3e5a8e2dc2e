// Package sched divides the time of a disk between clients and copies.
//
// Requests of clients never wait here; they are only counted. Copies take turns, both at the disk that receives them and at the
// disks that they read. ../../DESIGN.md gives the reasons.
package sched
