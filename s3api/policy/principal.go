package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Principal is the caller of a request. The zero value is an anonymous caller.
type Principal struct {
	// Account is the account's id of 12 digits, and Canonical its id of 64 hex digits.
	Account, Canonical string
	// ARN is arn:aws:iam::A:root, arn:aws:iam::A:user/PATH/NAME or
	// arn:aws:sts::A:assumed-role/ROLE/SESSION.
	ARN string
	// RoleARN is set for a role session.
	RoleARN string
	// Federated is the ARN of the OIDC provider in AssumeRoleWithWebIdentity. All other fields are
	// then empty.
	Federated string
	// Root is set for the root of the account.
	Root bool
}

// principals is a Principal or NotPrincipal element. Its lists never contain the empty string.
type principals struct {
	negated    bool
	everyone   bool
	accounts   []string
	canonicals []string
	arns       []string // of users, roles and sessions
	providers  []string
}

// reach is how directly a statement names the caller. The greater it is, the fewer other policies
// must agree with an Allow within one account.
type reach uint8

const (
	reachNone     reach = iota
	reachAccount        // needs an identity policy and the session policy
	reachIdentity       // the user or role; needs the session policy
	reachCaller         // the session itself, or everyone; needs nothing else
)

func (p parser) principals(o object, deny bool) (*principals, error) {
	if p.kind == IdentityPolicy {
		if o.has("Principal") || o.has("NotPrincipal") {
			return nil, errors.New("an identity policy takes no Principal or NotPrincipal")
		}
		return nil, nil
	}
	v, negated, err := o.negatable("Principal")
	switch {
	case err != nil:
		return nil, err
	case negated && (!deny || p.kind == TrustPolicy):
		return nil, errors.New("element NotPrincipal is allowed only in a Deny statement of a bucket policy")
	case v == "*":
		return &principals{negated: negated, everyone: true}, nil
	}
	ps := &principals{negated: negated}
	return ps, ps.addAll(v, deny)
}

var principalElements = []string{"AWS", "CanonicalUser", "Federated", "Service"}

func (ps *principals) addAll(v any, deny bool) error {
	types, _ := v.(object)
	if len(types) == 0 {
		return errors.New(`invalid principal: must be "*" or an object such as {"AWS": "123456789012"}`)
	}
	if err := types.checkNames(principalElements...); err != nil {
		return fmt.Errorf("invalid principal: %w", err)
	}
	for _, typ := range types.names() {
		names, err := asStrings(typ, types[typ])
		if err != nil {
			return at(fmt.Errorf("invalid principal: %w", err), typ)
		}
		for _, name := range names {
			if err := ps.add(typ, name, deny); err != nil {
				return at(fmt.Errorf("invalid principal %.100q: %w", name, err), typ, item(name))
			}
		}
	}
	return nil
}

// add records one principal. It drops a Service, because no service ever calls Catena.
func (ps *principals) add(typ, name string, deny bool) error {
	switch {
	case typ == "AWS" && name == "*":
		ps.everyone = true
	case name == "" || strings.ContainsAny(name, "*?") || strings.Contains(name, "${"):
		return errors.New("must be a name without wildcards or variables")
	case typ == "AWS" && isAccountID(name):
		ps.accounts = append(ps.accounts, name)
	case typ == "AWS":
		return ps.addARN(name, deny)
	case typ == "CanonicalUser" && deny && (len(name) != 64 || !consistsOf(name, digits+"abcdefABCDEF")):
		return errors.New("the canonical id must have 64 hex digits")
	case typ == "CanonicalUser":
		ps.canonicals = append(ps.canonicals, strings.ToLower(name))
	case typ == "Federated":
		ps.providers = append(ps.providers, name)
	}
	return nil
}

var principalTypes = []string{"iam:user", "iam:role", "sts:assumed-role", "sts:federated-user"}

func (ps *principals) addARN(arn string, deny bool) error {
	fields := strings.SplitN(arn, ":", 6)
	if len(fields) != 6 || !strings.HasPrefix(arn, "arn:aws:") || fields[3] != "" {
		return errors.New("must be an account id or an ARN such as arn:aws:iam::123456789012:user/name")
	}
	service, account, resource := fields[2], fields[4], fields[5]
	typ, name, _ := strings.Cut(resource, "/")
	switch {
	case deny && !isAccountID(account):
		return errors.New("the account id must have 12 digits")
	case service == "iam" && resource == "root" && account != "":
		ps.accounts = append(ps.accounts, account)
	case typ == "assumed-role" && !strings.Contains(name, "/"):
		return errors.New("must end in assumed-role/ROLE/SESSION")
	case name != "" && slices.Contains(principalTypes, service+":"+typ):
		ps.arns = append(ps.arns, arn)
	default:
		return errors.New("must name a root, user, role or session")
	}
	return nil
}

func isAccountID(s string) bool { return len(s) == 12 && consistsOf(s, digits) }

// reach returns how directly the statement names the caller.
func (st *statement) reach(p *Principal) reach {
	switch ps := st.principals; {
	case ps == nil:
		return reachCaller
	case ps.negated:
		if !ps.exempts(p) {
			return reachCaller
		}
	case p.Federated != "":
		// Anybody can get a token from a public provider, so "*" does not admit one.
		if ps.everyone && st.deny || slices.Contains(ps.providers, p.Federated) {
			return reachCaller
		}
	case ps.everyone, p.RoleARN != "" && slices.Contains(ps.arns, p.ARN):
		return reachCaller
	case slices.Contains(ps.arns, p.ARN), slices.Contains(ps.arns, p.RoleARN):
		return reachIdentity
	case ps.hasAccount(p):
		return reachAccount
	}
	return reachNone
}

func (ps *principals) hasAccount(p *Principal) bool {
	return slices.Contains(ps.accounts, p.Account) || slices.Contains(ps.canonicals, p.Canonical)
}

// exempts reports whether a NotPrincipal element lists every name under which the caller acts.
func (ps *principals) exempts(p *Principal) bool {
	if ps.everyone || slices.Contains(ps.providers, p.Federated) {
		return true
	}
	return ps.hasAccount(p) &&
		(p.Root || slices.Contains(ps.arns, p.ARN)) &&
		(p.RoleARN == "" || slices.Contains(ps.arns, p.RoleARN))
}
