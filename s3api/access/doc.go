// Package access decides whether a request to the S3 API is allowed.
//
// An Authorizer maps the operation to actions (actions.go). It collects the caller's policies from package iam, and the
// bucket's policy and ACLs from a cache. Package policy evaluates them. The result is a Permit, which stays with the request
// as its objects.Guard, and decides again if the facts change. ../ACCESS.md has the rules.
package access
