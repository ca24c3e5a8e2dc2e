// Package sse parses the headers of server-side encryption, and chooses the encryption of a new object.
//
// Errors are *s3err.Error with Amazon's messages, which some clients match. They never repeat a value, because a client may have put its key
// into the wrong header.
package sse
