// Package retry repeats the requests of a migration while a server throttles or restarts.
package retry
