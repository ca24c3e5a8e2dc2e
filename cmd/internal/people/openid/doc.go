// Package openid is the store's client at one OpenID Connect provider. It runs the authorization code flow with PKCE for the console,
// verifies tokens, and reads a person from their claims.
package openid
