// Package kms keeps the named keys that seal the data keys of encrypted objects.
//
// A named key belongs to an account and has versions. Each version is a record of the system tablet, sealed by the cluster's
// root key. Versions are never deleted, so neither a rotation nor a new root key touches an object. FORMAT.md has the records and their rules.
package kms
