// Package logend keeps the evidence of how long the log of a store was.
//
// A log without its newest records can look complete. If this store were the last one to fail, the others would be filled
// from it.
package logend
