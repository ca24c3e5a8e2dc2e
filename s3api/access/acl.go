package access

import (
	"slices"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// ACL is an access control list as it is stored. It is the name of a canned ACL, or "grants" followed by one
// " PERMISSION=GRANTEE" for each grant. A grantee is a canonical id or the URI of a group. The empty ACL means Private.
type ACL string

// The canned ACLs that grant nothing to third parties.
const (
	Private                ACL = "private"
	BucketOwnerRead        ACL = "bucket-owner-read"
	BucketOwnerFullControl ACL = "bucket-owner-full-control"
)

const publicRead ACL = "public-read"

const grantsPrefix = "grants"

// The permissions of a grant.
const (
	read        = "READ"
	write       = "WRITE"
	readACL     = "READ_ACP"
	writeACL    = "WRITE_ACP"
	fullControl = "FULL_CONTROL"
)

// The groups. No request belongs to logDelivery.
const (
	allUsers           = "http://acs.amazonaws.com/groups/global/AllUsers"
	authenticatedUsers = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
	logDelivery        = "http://acs.amazonaws.com/groups/s3/LogDelivery"
)

// canned maps each canned ACL to its group grants. It is read-only.
var canned = map[ACL][]s3xml.Grant{
	Private: nil, BucketOwnerRead: nil, BucketOwnerFullControl: nil, "aws-exec-read": nil,
	publicRead:           {{Permission: read, URI: allUsers}},
	"public-read-write":  {{Permission: read, URI: allUsers}, {Permission: write, URI: allUsers}},
	"authenticated-read": {{Permission: read, URI: authenticatedUsers}},
	"log-delivery-write": {{Permission: write, URI: logDelivery}, {Permission: readACL, URI: logDelivery}},
}

// grantHeaders maps each header to the permission it grants. It is read-only.
var grantHeaders = map[string]string{
	"x-amz-grant-read": read, "x-amz-grant-write": write, "x-amz-grant-read-acp": readACL, "x-amz-grant-write-acp": writeACL,
	"x-amz-grant-full-control": fullControl,
}

// Grants returns the grants of the ACL of a bucket or an object. The arguments are canonical ids.
func (a ACL) Grants(owner, bucketOwner string) []s3xml.Grant {
	if list, ok := strings.CutPrefix(string(a), grantsPrefix); ok {
		return parseGrants(list)
	}
	grants := append(slices.Clone(canned[a]), s3xml.Grant{Permission: fullControl, ID: owner})
	switch {
	case owner == bucketOwner:
	case a == BucketOwnerRead:
		grants = append(grants, s3xml.Grant{Permission: read, ID: bucketOwner})
	case a == BucketOwnerFullControl:
		grants = append(grants, s3xml.Grant{Permission: fullControl, ID: bucketOwner})
	}
	return grants
}

func parseGrants(list string) (grants []s3xml.Grant) {
	for field := range strings.FieldsSeq(list) {
		if permission, grantee, _ := strings.Cut(field, "="); strings.Contains(grantee, "/") {
			grants = append(grants, s3xml.Grant{Permission: permission, URI: grantee})
		} else {
			grants = append(grants, s3xml.Grant{Permission: permission, ID: grantee})
		}
	}
	return grants
}

// GrantsToOthers reports whether the ACL can grant access to anyone other than the owners of the object and the bucket.
func (a ACL) GrantsToOthers() bool {
	return a != "" && a != Private && a != BucketOwnerRead && a != BucketOwnerFullControl
}

func isPublicGrant(g s3xml.Grant) bool { return g.URI == allUsers || g.URI == authenticatedUsers }

// IsCanned reports whether a is the name of a canned ACL.
func (a ACL) IsCanned() bool {
	_, ok := canned[a]
	return ok
}

// IsPublic reports whether the ACL grants something to everybody, or to every account.
func (a ACL) IsPublic() bool { return slices.ContainsFunc(a.Grants("", ""), isPublicGrant) }

// grantsOnlyTo reports whether owner is the only grantee, assuming that it owns the resource.
func (a ACL) grantsOnlyTo(owner string) bool {
	return !slices.ContainsFunc(a.Grants(owner, owner), func(g s3xml.Grant) bool { return g.ID != owner })
}

// grantFor reports whether grants give a permission to everyone, to the caller's account, or to neither. caller is a canonical
// id, or empty for an anonymous request.
func grantFor(grants []s3xml.Grant, caller, permission string) policy.Grant {
	found := policy.NoGrant
	for _, g := range grants {
		switch {
		case g.Permission != permission && g.Permission != fullControl:
		case g.URI == allUsers, g.URI == authenticatedUsers && caller != "":
			return policy.GrantToAll
		case g.ID == caller && caller != "":
			found = policy.GrantToAccount
		}
	}
	return found
}

// headers returns x-amz-acl, or the grant headers without quotes and spaces, that result in the ACL.
func (a ACL) headers() map[string]string {
	list, hasGrants := strings.CutPrefix(string(a), grantsPrefix)
	if !hasGrants {
		return map[string]string{"x-amz-acl": string(a)}
	}
	grantees := map[string][]string{}
	for _, g := range parseGrants(list) {
		grantee := "id=" + g.ID
		if g.URI != "" {
			grantee = "uri=" + g.URI
		}
		grantees[g.Permission] = append(grantees[g.Permission], grantee)
	}
	headers := map[string]string{}
	for name, permission := range grantHeaders {
		headers[name] = strings.Join(grantees[permission], ",")
	}
	return headers
}

// NewACL validates grants and returns their ACL.
func NewACL(grants []s3xml.Grant) (ACL, error) {
	if len(grants) > s3xml.MaxGrants {
		return "", s3err.NewMessage(s3err.MalformedACLError, "An ACL can have at most 100 grants.")
	}
	fields := []string{grantsPrefix}
	for _, g := range grants {
		switch {
		case g.Email != "":
			return "", s3err.New(s3err.UnresolvableGrantByEmailAddress)
		case g.URI != "" && !isPublicGrant(g) && g.URI != logDelivery:
			return "", s3err.InvalidArg("Group/URI", g.URI, "Invalid group uri")
		case g.URI == "" && (len(g.ID) != 64 || strings.Trim(g.ID, "0123456789abcdef") != ""):
			return "", s3err.InvalidArg("CanonicalUser/ID", g.ID, "Invalid id: a grantee is the canonical id of an account, which has 64 hex digits in lower case.")
		}
		fields = append(fields, g.Permission+"="+g.ID+g.URI)
	}
	return ACL(strings.Join(fields, " ")), nil
}

// parseACLHeaders returns the ACL that a request's headers ask for. It is empty if there are none.
func parseACLHeaders(h head.Fields) (ACL, error) {
	var grants []s3xml.Grant
	for _, f := range h {
		if strings.HasPrefix(f.Name, "x-amz-grant-") && f.Value != "" {
			more, err := parseGrantHeader(f)
			if err != nil {
				return "", err
			}
			grants = append(grants, more...)
		}
	}
	name := strings.ToLower(h.Get("x-amz-acl"))
	isCanned := name != "" // clients send an empty header for an option that is not set
	switch _, known := canned[ACL(name)]; {
	case isCanned && grants != nil:
		return "", s3err.NewMessage(s3err.InvalidRequest, "Specifying both Canned ACLs and Header Grants is not allowed")
	case isCanned && !known:
		return "", s3err.InvalidArg("x-amz-acl", name, "Unknown canned ACL. Use one such as private or public-read, or omit the header.")
	case grants != nil:
		return NewACL(grants)
	}
	return ACL(name), nil
}

// parseGrantHeader parses a header such as x-amz-grant-read: id="ID", uri="URI".
func parseGrantHeader(f head.Field) (grants []s3xml.Grant, err error) {
	for grantee := range strings.SplitSeq(f.Value, ",") {
		kind, value, _ := strings.Cut(grantee, "=")
		g := s3xml.Grant{Permission: grantHeaders[f.Name]}
		switch value = strings.Trim(value, `" `); strings.ToLower(strings.TrimSpace(kind)) {
		case "id":
			g.ID = value
		case "uri":
			g.URI = value
		case "emailaddress":
			g.Email = value
		}
		if g.Permission == "" || g.ID+g.URI+g.Email == "" {
			return nil, s3err.InvalidArg(f.Name, f.Value, `Argument format not recognized: expected id="CANONICAL-ID" or uri="GROUP".`)
		}
		grants = append(grants, g)
	}
	return grants, nil
}
