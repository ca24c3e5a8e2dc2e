// Package moment plans how a key of a standby returns to the versions that it had at a time. It is pure.
//
// The steps of a plan are kept like any other change, and leave all earlier states as they are. So a plan for any earlier time can
// follow it, or any part of it.
package moment
