// Package anonymous defines what a public bucket is. It reads and changes the statements of a bucket policy that open the
// whole bucket to clients without a key, and keeps all other statements.
package anonymous
