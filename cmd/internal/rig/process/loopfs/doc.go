// Package loopfs creates file systems in files, mounts them through loop devices, and makes them fail: with a power cut,
// a hang, a lost device or no space. It needs Linux and root, and unmounts only what it has mounted.
//
// It imports nothing of this module, so that the tests of any package can use it.
package loopfs
