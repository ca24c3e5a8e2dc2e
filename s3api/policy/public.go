package policy

import (
	"slices"
	"strings"
)

// IsPublic reports whether a bucket policy is public in the sense of Block Public Access. It is
// public if a statement allows "*" or an identity provider, and no condition limits the callers to
// fixed accounts, identities or networks. Deny statements never make a policy private.
func (p *Policy) IsPublic() bool { return p.public }

func anyPublic(statements []statement) bool {
	return slices.ContainsFunc(statements, func(st statement) bool {
		ps := st.principals
		return !st.deny && ps != nil && (ps.everyone || len(ps.providers) > 0) &&
			!slices.ContainsFunc(st.conditions, limitsCallers)
	})
}

// callerKeys identify the caller or its origin, and the caller cannot choose their values.
var callerKeys = slices.Concat(
	qualify("aws:", `PrincipalAccount PrincipalArn PrincipalOrgID PrincipalOrgPaths PrincipalServiceName userid
		SourceAccount SourceArn SourceOrgID SourceOrgPaths SourceOwner SourceVpc SourceVpce`),
	qualify("s3:", "DataAccessPointAccount DataAccessPointArn"),
)

func limitsCallers(c condition) bool {
	switch {
	case c.negated || c.ifExists || c.forAll: // These hold when the key is absent.
		return false
	case c.family == addressFamily:
		return c.key == "aws:sourceip" && !slices.ContainsFunc(c.scalars, isBroadNetwork)
	case !c.family.usesPatterns() || !slices.Contains(callerKeys, c.key):
		return false
	}
	return !slices.ContainsFunc(c.patterns, func(p pattern) bool { return !namesFixedCallers(c.key, &p) })
}

// isBroadNetwork reports whether a range exceeds Amazon's limits of /8 for IPv4 and /32 for IPv6.
func isBroadNetwork(s scalar) bool {
	addr, bits := s.network.Addr(), s.network.Bits()
	if addr.Is4() {
		return bits < 8
	}
	uniqueLocal := addr.IsPrivate() && bits >= 7 // within fc00::/7
	return bits < 32 && !uniqueLocal
}

func namesFixedCallers(key string, p *pattern) bool {
	prefix, complete := p.fixedPrefix()
	if complete {
		// An unsigned request has "anonymous" as its aws:userid and aws:PrincipalAccount.
		return prefix != "" && !strings.EqualFold(prefix, "anonymous")
	}
	// Amazon permits one wildcard: in the name of an access point whose account is fixed.
	fields := strings.SplitN(prefix, ":", 6)
	return key == "s3:dataaccesspointarn" && len(fields) == 6 && isAccountID(fields[4])
}
