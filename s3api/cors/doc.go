// Package cors validates and matches the CORS rules of a bucket. It does no I/O.
//
// The rules only tell a browser which pages may send a request and read its response. They grant no access. See
// ../BROWSERS.md.
package cors
