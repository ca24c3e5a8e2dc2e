// Package syncaudit checks a system-call trace (strace -f -y) of a server under load. For each
// acknowledged object, it checks in every directory that the server wrote the data to a file, then
// synced that file, and only then sent the response.
//
// The order of events is the order of lines. strace prints a call when it begins. If other calls
// follow before it returns, strace prints the result on a later line.
package syncaudit
