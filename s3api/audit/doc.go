// Package audit writes one line of JSON for each request: who asked for what, what was decided and why, and the result.
//
// An Entry has no field for headers, queries or bodies, so it cannot contain a secret key, a signature or a session token.
package audit
