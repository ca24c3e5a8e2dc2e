// Package identities makes the first account follow the IAM export of a MinIO server.
//
// An import marks what it creates: a user with a tag, a group or policy with its path, and a service account in its description. It changes
// nothing else. Once a bucket of the source is finished, those identities are in use here, and only lose the keys that the source revokes.
//
// An import takes many transactions, and may end after any of them. So a user is disabled before anything that gives it rights is
// changed, and enabled only after all of that has arrived.
package identities
