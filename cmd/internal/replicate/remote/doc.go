// Package remote defines what replication needs of a target, and has the transport that reaches one.
package remote
