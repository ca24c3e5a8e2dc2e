// Package iam is the directory of accounts, users, groups, roles, access keys, managed policies
// and OpenID Connect providers. It finds the secret and the policies of a credential. Package
// policy evaluates them, and package query serves the APIs that change them.
//
// Each [Entity] is one record of the system tablet; FORMAT.md describes the records. Every gateway
// holds all of them in an immutable [Snapshot], so authenticating a known key needs no I/O.
//
// A transaction is computed on an up-to-date snapshot and commits only if the directory's sequence
// number is unchanged. So transactions are serializable, and a change is authorized on the state
// that it changes. Each commit also appends to a log, which the other gateways poll. A gateway
// that cannot poll for [Config.Grace] refuses every key except [Config.Root].
//
// A user with a [Person] stands for somebody who signs in through LDAP or OpenID. Package query stores what the provider says at a
// sign-in, and a background check outside this package keeps it current.
//
// A [Session] has no record. Its token is encrypted and names what the session depends on.
package iam
