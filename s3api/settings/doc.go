// Package settings caches a bucket setting that requests depend on, such as the policy.
//
// A gateway that reaches the system tablet uses a changed setting within 5 s. One that does not keeps using what it has for
// a grace period, and then fails. The absence of a bucket is never cached.
package settings
