// Package drives reads the names and version ids of objects from the drives of a MinIO server. It only reads, and takes no data from them.
//
// A drive has a directory for each bucket, and below it one for each part of a key between slashes. A directory with the file xl.meta
// is an object. MinIO's listings do not descend into such a directory, so they hide "a/b" while "a" exists.
package drives
