// Package oidc signs people in to the console with OpenID Connect: the authorization code flow with PKCE.
//
// The console only obtains an ID token. It passes that to AssumeRoleWithWebIdentity like any other client, so the trust
// policies of the first account's roles map claims to rights. The state of a flow is in a sealed cookie, so any gateway can
// finish it. The token is never stored: choosing among several roles repeats the flow.
package oidc
