// Package benchmark has `catena bench`.
package benchmark
