// Package bucketspec describes the wanted settings of a bucket, as the admin API carries them. It does no I/O.
//
// The gateway's own functions validate and encode the documents of a spec (package bucketsetting). Package bucketedit stores them.
package bucketspec
