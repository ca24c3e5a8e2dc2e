// Package target describes where events go: the kinds of target, the options of each kind, and their validation.
//
// Commands, the console, provisioning and the environment all use Target.Normalize. Options are named like MinIO's keys.
// The package does no I/O.
package target
