// Package directory owns the directory of a store: its lock, its identity, and the marker files beside the segments and the rows.
//
// Once the directory is locked, its file system changes nothing if the path leads to another directory. While the path is only
// inaccessible, the calls of an open store wait.
package directory
