// Package provision reads a file that declares buckets, policies, users and keys, and applies it through the admin API.
// docs/provisioning.md describes the file.
// Package reconcile applies the identities, so any number of gateways and commands can apply one file at once.
package provision
