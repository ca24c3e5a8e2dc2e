// Package sink defines how messages reach a target. Each kind of target has its implementation in a package below this one.
package sink
