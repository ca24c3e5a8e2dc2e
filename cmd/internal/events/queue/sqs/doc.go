// Package sqs decodes the requests and encodes the results of Amazon SQS's receiving side, in the JSON 1.0 protocol and in the
// older query protocol. It has no I/O and no clock.
//
// Errors are of type *s3err.Error, and have the codes of the query protocol. Package edge derives the JSON form from those.
package sqs
