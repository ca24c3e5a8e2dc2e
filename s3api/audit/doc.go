// Package audit writes one line of JSON for each request: who asked for what, what was decided and why, and the result.
//
// An Entry has no field for bodies, and Params and HTTP have only selected parameters and headers. So it cannot contain
// a secret key, a signature or a session token.
package audit
