// Package prefetch asks the processor to load memory into its cache, without waiting for it. It is only a hint, and does
// nothing on platforms other than amd64 and arm64.
package prefetch
