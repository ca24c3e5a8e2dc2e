// Package secrets has the commands that show and replace the secrets of a running cluster.
package secrets
