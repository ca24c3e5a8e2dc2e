// Package segment manages the segment files of a store.
//
// A segment is a preallocated file of fixed size. It is reused as a whole. Each use starts with a
// header, and has a higher number than all earlier uses of any segment. What follows
// the header is up to the user: the log or the chunk space.
//
// The headers are the truth. A large store also has a catalog of them, so that a start need not read each file.
package segment
