// Package pointintime plans how to restore one key of a standby to the versions that it had at an earlier time. It is pure.
//
// A standby keeps each earlier state of a version as a kept row, with the time during which it was in effect. The planned steps are
// kept like any other change, and destroy no earlier state. So a restore to any other time can follow, even after an interruption.
package pointintime
