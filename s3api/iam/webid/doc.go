// Package webid verifies OpenID Connect tokens for AssumeRoleWithWebIdentity.
//
// Anybody can send a token, and any account can name an issuer. So the package limits how often
// and how much it fetches, and connects only to public addresses unless the operator named the
// issuer. It has its own key cache, because the cache of go-oidc fetches for every bad token and
// keeps a withdrawn key indefinitely.
package webid
