// Package provision reads a file that declares buckets, policies, users and keys, and applies it through the admin API.
// docs/provisioning.md describes the file.
//
// Each step reads the current state and writes only a difference. A step that loses a race starts again, so any number of
// gateways and commands can apply one file at once. Nothing records what was applied.
//
// Check runs the same steps with a client that records the writes, and lets the server try those on a copy of its identities.
package provision
