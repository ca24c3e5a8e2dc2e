package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// trustKeys are the keys of Amazon's services that a call of AssumeRole or AssumeRoleWithWebIdentity can have here.
var trustKeys = slices.Concat(
	qualify("aws:", `CurrentTime EpochTime FederatedProvider MultiFactorAuthPresent PrincipalAccount PrincipalArn
		PrincipalIsAWSService PrincipalTag/ PrincipalType Referer RequestedRegion RequestTag/ ResourceAccount ResourceTag/
		SecureTransport SourceIdentity SourceIp TagKeys TokenIssueTime UserAgent userid username ViaAWSService`),
	qualify("sts:", "ExternalId RoleSessionName SourceIdentity TransitiveTagKeys"),
	qualify("iam:", "ResourceTag/"),
)

// services are prefixes of keys that no provider may use.
var services = []string{"aws", "iam", "s3", "saml", "sts"}

// sessionClaims are the claims of a web identity that its session keeps.
var sessionClaims = strings.Fields("sub aud app_id oaud azp amr email")

// knownClaims are published by OpenID Connect, GitHub, GitLab, Buildkite, CircleCI, Google, Oracle and Kubernetes.
var knownClaims = slices.Concat(sessionClaims, strings.Fields(`
	iss exp iat nbf jti acr auth_time name preferred_username email_verified groups roles scope
	actor actor_id base_ref enterprise enterprise_id environment event_name head_ref job_workflow_ref job_workflow_sha
	ref ref_protected ref_type repository repository_id repository_owner repository_owner_id repository_visibility
	run_attempt run_id run_number runner_environment sha workflow workflow_ref workflow_sha
	deployment_tier environment_protected job_id namespace_id namespace_path pipeline_id pipeline_source project_id
	project_path project_visibility ref_path runner_id user_access_level user_email user_id user_login
	build_branch cluster_id cluster_name organization_id organization_slug pipeline_slug
	oidc.circleci.com/project-id google/organization_number hd rpst_id
	kubernetes.io/namespace kubernetes.io/node/name kubernetes.io/pod/name kubernetes.io/serviceaccount/name`))

func isSessionClaim(key string) bool {
	return slices.Contains(sessionClaims, strings.ToLower(key[strings.LastIndexByte(key, ':')+1:]))
}

func isServiceKey(key string) bool {
	service, _, _ := strings.Cut(key, ":")
	return slices.Contains(services, service)
}

// ClaimKey returns the condition key, in lower case, for a claim that only trust policies see. It returns false for
// the claims that a session keeps, and for a key that would belong to a service or to a provider on another port.
func ClaimKey(provider, claim string) (key string, ok bool) {
	key = strings.ToLower(provider + ":" + claim)
	return key, !isServiceKey(key) && !isSessionClaim(key) && strings.TrimLeft(claim, digits) == claim
}

// checkTrust returns an error for a condition key that can never be set. Such a condition would restrict nobody, or admit nobody.
func (p *Policy) checkTrust() error {
	var scope trustScope
	for _, st := range p.statements {
		ps := st.principals
		scope.providers = append(scope.providers, ps.providers...)
		scope.admitsSessions = scope.admitsSessions || !st.deny && ps.namesCallersWithKeys()
		for _, c := range st.conditions {
			if st.deny == c.holdsWithoutKeys() {
				scope.required = append(scope.required, strings.ToLower(c.key))
			}
		}
	}
	for i, st := range p.statements {
		for _, c := range st.conditions {
			for _, key := range c.keys() {
				if err := scope.check(st.principals, strings.ToLower(key)); err != nil {
					return inStatement(i, c.at(fmt.Errorf("condition key %.200q %w", key, err)))
				}
			}
		}
	}
	return nil
}

func (ps *principals) namesCallersWithKeys() bool {
	return ps.everyone || len(ps.accounts)+len(ps.canonicals)+len(ps.arns) > 0
}

// keys returns the condition's key and those of its variables.
func (c *condition) keys() []string {
	keys := []string{c.key}
	for _, p := range c.patterns {
		for _, t := range p.tokens {
			if t.kind == variableToken {
				keys = append(keys, t.ref.key)
			}
		}
	}
	return keys
}

// trustScope describes all statements of a trust policy.
type trustScope struct {
	providers []string
	// admitsSessions is set if a caller can be a session, which has the sessionClaims of any provider.
	admitsSessions bool
	// required lists the keys whose absence fails an Allow or triggers a Deny. A mistake in such a key shows at once.
	required []string
}

// check returns an error if no caller among ps can have the key.
func (s *trustScope) check(ps *principals, key string) error {
	if isServiceKey(key) {
		if name, _, tagged := strings.Cut(key, "/"); slices.Contains(trustKeys, name) && !tagged || slices.Contains(trustKeys, name+"/") && tagged {
			return nil
		}
		return errors.New("is never set when a role is assumed here: remove the condition")
	}
	providers := ps.providers
	if ps.everyone {
		providers = s.providers
	}
	for _, arn := range providers {
		_, provider, _ := strings.Cut(strings.ToLower(arn), ":oidc-provider/")
		claim, ok := strings.CutPrefix(key, provider+":")
		if _, isSet := ClaimKey(provider, claim); !ok || !isSet && !slices.Contains(sessionClaims, claim) {
			continue
		}
		if slices.Contains(knownClaims, claim) || slices.Contains(s.required, key) {
			return nil
		}
		return errors.New(`is not a known claim, and tokens without it would be admitted: correct it, or add "Null": {KEY: "false"} to the Allow`)
	}
	if s.admitsSessions && ps.namesCallersWithKeys() && isSessionClaim(key) {
		return nil
	}
	return errors.New("is never set: a claim has the form PROVIDER:claim, and the statement must name arn:aws:iam::ACCOUNT:oidc-provider/PROVIDER")
}
