// Package space tracks the stores on which requests hold disk space. When a store is full, the server ends uploads,
// and must know which ones help. It only compares the names of stores. The package also tracks which requests wait for
// the disks.
package space
