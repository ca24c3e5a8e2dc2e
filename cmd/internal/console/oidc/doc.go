// Package oidc signs people in to the console with OpenID Connect: the authorization code flow with PKCE.
//
// The console only obtains an ID token. It passes that to AssumeRoleWithWebIdentity like any other client, first for the person's own
// rights. Somebody who has none, or who asks for it, gets a role of the first account whose trust policy admits the token. The state
// of a flow is in a sealed cookie, so any gateway can finish it. The token is never stored: choosing a role repeats the flow.
package oidc
