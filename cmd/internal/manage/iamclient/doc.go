// Package iamclient implements the commands `catena user`, `group`, `policy` and `key` as sequences of calls to Amazon's IAM API.
// The commands therefore follow the same rules as any other client, and show what other clients have created.
//
// Each call is atomic, but a sequence is not. An addition creates the key last, and removes what it has created if a call
// fails. A removal deletes the keys first, and can be repeated.
package iamclient
