// Package local reads the bucket that is replicated, through the backend of this gateway.
package local
