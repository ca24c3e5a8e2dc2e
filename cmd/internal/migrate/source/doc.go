// Package source reads the S3 server that a migration leaves. It cannot write to it.
//
// minio-go signs the requests, but this package reads the responses. minio-go's own calls end a cancelled listing without an error,
// take any XML document for an empty page, and refuse valid objects, such as one with "Expires: 0" or a blank key.
package source
