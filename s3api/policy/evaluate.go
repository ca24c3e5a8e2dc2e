package policy

import "strings"

// Evaluate decides a request by Amazon's rules. Any Deny statement that applies is final, even for a
// root. Otherwise the request needs these permissions:
//
//   - An anonymous caller or a web identity needs the resource's permission.
//   - A caller from another account needs both the resource's and its own account's.
//   - A caller from the resource's account needs either. A resource policy that names only the
//     account leaves the decision to the identity policies.
//   - Assuming a role always needs the trust policy's permission.
//
// A root always has its own account's permission. Session policies limit every permission, except one
// that a resource in the same account grants to the session itself or to everyone.
func Evaluate(r *Request, s *Set) Decision {
	d, _ := Try(r, s, maxSteps)
	return d
}

// Try is like Evaluate, but denies the request and returns false once it has done more than limit steps.
func Try(r *Request, s *Set, limit int) (d Decision, ok bool) {
	e := evaluation{
		matcher:   matcher{context: r.Context, sourceIP: r.SourceIP, withheld: max(maxSteps-limit, 0)},
		principal: r.Principal,
		action:    foldedSubject(r.Action),
		resource:  arnSubject(r.Resource),
	}
	d = e.decide(r, s)
	if r.Steps != nil {
		*r.Steps += e.steps
	}
	return d, !e.exhausted()
}

func (e *evaluation) decide(r *Request, s *Set) Decision {
	identity := e.scan(s.Identity, false, "an identity policy allows it", "an identity policy denies it")
	session := e.scan(s.Session, false, "a session policy allows it", "a session policy denies it")
	resource := e.scan([]Named{s.Resource}, s.ResourceOnlyDenies, "the resource policy allows it", "the resource policy denies it")
	keyAllows := true
	for i := range s.Key {
		if e.scan(s.Key[i:i+1], false, "", "a policy of the key denies it").reach == reachNone {
			keyAllows = false
		}
	}
	if e.denial.Effect == ExplicitDeny {
		return e.denial
	}
	if !keyAllows {
		return Decision{Reason: "a policy of the key does not allow it"}
	}
	sessionAllows := len(s.Session) == 0 || session.reach != reachNone
	if s.SessionLimitsAll && !sessionAllows {
		return Decision{Reason: "no session policy allows it"}
	}
	if r.Principal.Root {
		identity = permit(reachCaller, "the caller is the root of the account")
	}
	if assumesRole(r, s) {
		if resource.reach == reachNone || r.Principal == (Principal{}) {
			return Decision{Reason: "the trust policy does not allow it"}
		}
	} else if acl := s.ACL.reach(&r.Principal); acl > resource.reach {
		resource = permit(acl, "an ACL allows it")
	}
	return combine(r, &identity, &resource, sessionAllows)
}

// combine decides a request that no statement denies.
func combine(r *Request, identity, resource *permission, sessionAllows bool) Decision {
	hasAccount := r.Principal.Account != ""
	sameAccount := hasAccount && r.Principal.Account == r.ResourceAccount
	switch {
	case sameAccount && identity.reach != reachNone && sessionAllows:
		return identity.decision
	case (sameAccount || !hasAccount) && resource.reach == reachCaller:
		return resource.decision
	case !hasAccount, !sameAccount && resource.reach == reachNone:
		return Decision{Reason: "no resource policy or ACL allows it"}
	case identity.reach == reachNone && (!sameAccount || resource.reach < reachIdentity):
		return Decision{Reason: "no identity policy allows it", LacksIdentityAllow: true}
	case !sessionAllows:
		return Decision{Reason: "no session policy allows it"}
	}
	return resource.decision
}

// assumesRole reports whether the request needs a trust policy. A missing one trusts nobody.
func assumesRole(r *Request, s *Set) bool {
	if p := s.Resource.Policy; p != nil {
		return p.kind == TrustPolicy
	}
	const prefix = "sts:AssumeRole"
	return len(r.Action) >= len(prefix) && strings.EqualFold(r.Action[:len(prefix)], prefix)
}

func (g Grant) reach(p *Principal) reach {
	switch {
	case g == GrantToAll:
		return reachCaller
	case g == GrantToAccount && p.Account != "":
		return reachAccount
	}
	return reachNone
}

// permission is the most direct Allow in a group of policies. The zero value means there is none.
type permission struct {
	reach    reach
	decision Decision
}

func permit(r reach, reason string) permission {
	return permission{r, Decision{Effect: Allow, Reason: reason}}
}

// evaluation is the state of one call of Evaluate.
type evaluation struct {
	matcher
	principal        Principal
	action, resource subject
	denial           Decision // once set, no further statement is examined
}

const reasonTooCostly = "the policies are too costly to evaluate for this request"

// scan returns what the policies allow, or sets e.denial.
func (e *evaluation) scan(policies []Named, onlyDenies bool, allowReason, denyReason string) (best permission) {
	for _, p := range policies {
		if p.Policy == nil {
			continue
		}
		for i := 0; i < len(p.Policy.statements) && e.denial.Effect != ExplicitDeny; i++ {
			st := &p.Policy.statements[i]
			reach := st.reach(&e.principal)
			if reach == reachNone || !st.deny && (onlyDenies || reach <= best.reach) {
				continue
			}
			switch applies := e.applies(st); {
			case e.exhausted():
				e.denial = p.decision(i, ExplicitDeny, reasonTooCostly)
			case applies && st.deny:
				e.denial = p.decision(i, ExplicitDeny, denyReason)
			case applies:
				best = permission{reach, p.decision(i, Allow, allowReason)}
			}
		}
	}
	return best
}

// applies reports whether the statement's action, resource and conditions match the request.
func (e *evaluation) applies(st *statement) bool {
	if !e.matchList(&st.actions, e.action) || !e.matchList(&st.resources, e.resource) {
		return false
	}
	for i := range st.conditions {
		if !e.holds(&st.conditions[i]) {
			return false
		}
	}
	return true
}

func (n Named) decision(index int, effect Effect, reason string) Decision {
	return Decision{Effect: effect, Policy: n.Name, Statement: index + 1, Sid: n.Policy.statements[index].sid, Reason: reason}
}
