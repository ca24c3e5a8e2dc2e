// Package retry repeats requests while a server throttles or restarts, and pauses between the rounds of a loop.
package retry
