// Package identities translates the IAM export of a MinIO server into the state that the first account is to follow.
package identities
