// Package attach connects replication to the parts of a process. The server and its simulator both use it.
package attach
