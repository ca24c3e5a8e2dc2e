// Package access decides whether a request to the S3 API is allowed.
//
// An Authorizer maps the operation to actions (actions.go). It collects the caller's policies from package iam, and the
// bucket's policy and ACL from a cache. Package policy evaluates them. The result is a Permit, which stays with the request as
// its objects.Guard. The Permit reauthorizes the request if the caller's permissions, the bucket or the object change. See
// ../ACCESS.md for the rules.
package access
