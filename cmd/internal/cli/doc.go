// Package cli has what all commands share: the environment, exit codes, output, settings, the client of the admin API,
// and waiting with progress. The packages below it have a family of commands each.
package cli
