// Package watch is the client's side of the listen call, which streams the changes of buckets. The command and the console share it.
package watch
