// Package body reads and verifies request bodies. It checks the length, the aws-chunked framing
// with and without signatures, trailers, the SHA-256 of the payload, Content-MD5 and the
// additional checksums.
//
// Terms: the wire is what the client sent after the head. The payload is the data of the object,
// that is the wire without any chunk framing.
//
// Guarantees:
//   - Read returns payload bytes before they are verified. Finish reads to the end of the body.
//     Only if it returns nil is the body complete and consistent with everything that the client
//     said about it. Nothing may become visible before that.
//   - aws-chunked framing is removed if there is any sign of it: x-amz-content-sha256 STREAMING-*,
//     Content-Encoding aws-chunked, or x-amz-decoded-content-length.
//   - Memory is limited. There are limits for chunk lines, trailer lines and all trailers, and an
//     announced length is never allocated in advance.
//   - Every error is an *s3err.Error, and repeated by all later calls.
//
// A Reader is not safe for concurrent use. It has no goroutine of its own. Computing
// the MD5 in another goroutine was measured, with one upload of 1 or 16 MiB at a time on two
// cores shared with the client. It had 0.99 to 1.01 times the throughput and needed 1.02 to 1.06
// times the CPU.
//
// Bodies that arrive together share vector instructions for their MD5, if the caller permits it (Reader.Retain).
package body
