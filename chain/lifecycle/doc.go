// Package lifecycle defines the lifecycle rules of a bucket: their validation, their encoding, and the time at which a version
// or an upload expires or changes its storage class. The package is pure. Times are in milliseconds since 1970.
//
// Gateways store the rules and announce expiry dates. Tablets find what is due (tablet.AskExpired), and objectd/expiry removes
// it. objectd/expiry/DESIGN.md describes the whole.
package lifecycle
