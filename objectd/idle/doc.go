// Package idle tracks whether a single server has work, so that its disks can spin down when it has none.
//
// A server passes through these states:
//   - It is busy for BusyFor after each use. Work that merely recurs, such as a scan for orphans, begins only then.
//   - It stays awake until RestAfter, and goes on checking its disks and files.
//   - It then rests. Nothing touches the disks, so they may spin down.
//   - The next use wakes all disks at once. Requests wait for that, and no disk counts as slow or hung meanwhile.
//
// The server cannot tell whether a disk has spun down, so it treats every rest alike.
package idle
