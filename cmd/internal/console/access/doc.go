// Package access has the console's pages for users, groups, roles, keys and policies.
//
// Each action is a sequence of IAM calls from package iamclient, signed as the signed-in user. So IAM decides who may do what,
// and passes the policy of a limited key on to the keys that it creates. Errors and warnings in a policy come from package policy, and
// the reason for a denial comes from the gateway's authorizer.
package access
