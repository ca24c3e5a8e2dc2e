// Package conversion schedules the conversion of versions that are not stored in the code that they should have. s3api/cluster has
// the steps, and chain/CODING.md the rules.
//
// A worker keeps no durable state, because the rows record what is left. So it can be killed at any time.
//
// A Marker makes all versions of a bucket wait for its code. Its job is a setting of the bucket. A Room keeps conversions from filling a disk.
//
// A Leaver marks the versions of the codes that the cluster is leaving, and retires those once no row names them.
//
// An Encrypter uses the same steps to encrypt the versions of a bucket. Its job is a setting of the bucket, with a cursor.
// It then has the stores erase the plaintext (plaintext.go).
package conversion
