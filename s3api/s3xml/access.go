package s3xml

import (
	"io"

	"catena/s3api/s3err"
)

// MaxGrants is the maximum number of grants in an ACL.
const MaxGrants = 100

// Grant is a Grant element. Exactly one of ID, URI and Email names the grantee.
type Grant struct {
	Permission      string
	ID, DisplayName string
	URI, Email      string
}

// AccessControlPolicy is the ACL of a bucket or an object.
type AccessControlPolicy struct {
	Owner  Owner
	Grants []Grant
}

// DecodeAccessControlPolicy decodes the body of PutBucketAcl and PutObjectAcl. Errors are those of DecodeDelete, with
// MalformedACLError instead of MalformedXML.
func DecodeAccessControlPolicy(r io.Reader) (x AccessControlPolicy, err error) {
	err = document(r, "AccessControlPolicy", func(s *scanner) error {
		return s.children(func(name string) error {
			switch name {
			case "Owner":
				f, err := s.textChildren("ID", "DisplayName")
				x.Owner.ID = f.trimmed("ID")
				return err
			case "AccessControlList":
				return s.children(func(name string) error { return x.decodeGrant(s, name) })
			}
			return malformed("unknown element " + name)
		})
	})
	if s3err.Is(err, s3err.MalformedXML) {
		err = s3err.New(s3err.MalformedACLError).WithCause(err)
	}
	return x, err
}

func (x *AccessControlPolicy) decodeGrant(s *scanner, name string) error {
	if name != "Grant" || len(x.Grants) == MaxGrants {
		return malformed("unknown element or too many grants")
	}
	f, grantee := textElements{}, textElements(nil)
	err := s.children(func(name string) (err error) {
		switch {
		case name == "Permission":
			return f.read(s, name)
		case name == "Grantee" && grantee == nil:
			grantee, err = s.textChildren("ID", "DisplayName", "URI", "EmailAddress")
			return err
		}
		return malformed("unknown or repeated element " + name)
	})
	if err != nil {
		return err
	}
	g := Grant{ID: grantee.trimmed("ID"), URI: grantee.trimmed("URI"), Email: grantee.trimmed("EmailAddress")}
	delete(grantee, "DisplayName")
	if len(grantee) != 1 {
		return malformed("grant without exactly one grantee")
	}
	g.Permission, err = f.oneOf("Permission", "READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL")
	x.Grants = append(x.Grants, g)
	return err
}

// AppendXML appends the AccessControlPolicy document.
func (x *AccessControlPolicy) AppendXML(dst []byte) []byte {
	const root, grantee = "AccessControlPolicy", `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type=`
	d := begin(dst, root)
	d.owner("Owner", x.Owner)
	d.open("AccessControlList")
	for _, g := range x.Grants {
		d.open("Grant")
		if g.URI != "" {
			d.b = append(d.b, grantee+`"Group">`...)
			d.text("URI", g.URI)
		} else {
			d.b = append(d.b, grantee+`"CanonicalUser">`...)
			d.text("ID", g.ID)
			d.text("DisplayName", g.DisplayName)
		}
		d.close("Grantee")
		d.text("Permission", g.Permission)
		d.close("Grant")
	}
	d.close("AccessControlList")
	return d.end(root)
}

// PublicAccessBlock is a PublicAccessBlockConfiguration. It is stored as JSON.
type PublicAccessBlock struct {
	BlockPublicACLs       bool `json:"block_acls"`
	IgnorePublicACLs      bool `json:"ignore_acls"`
	BlockPublicPolicy     bool `json:"block_policy"`
	RestrictPublicBuckets bool `json:"restrict"`
}

const publicAccessBlockRoot = "PublicAccessBlockConfiguration"

// elements returns the names of the document's elements, and their fields.
func (x *PublicAccessBlock) elements() ([]string, []*bool) {
	return []string{"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"},
		[]*bool{&x.BlockPublicACLs, &x.IgnorePublicACLs, &x.BlockPublicPolicy, &x.RestrictPublicBuckets}
}

// DecodePublicAccessBlock decodes the body of PutPublicAccessBlock. Errors are those of DecodeDelete.
func DecodePublicAccessBlock(r io.Reader) (*PublicAccessBlock, error) {
	x := &PublicAccessBlock{}
	names, fields := x.elements()
	f, err := decodeFlatDocument(r, publicAccessBlockRoot, names...)
	for i, name := range names {
		if _, ok := f[name]; ok && err == nil {
			*fields[i], err = parseBool(f.trimmed(name))
		}
	}
	return x, err
}

// AppendXML appends the PublicAccessBlockConfiguration document.
func (x *PublicAccessBlock) AppendXML(dst []byte) []byte {
	d := begin(dst, publicAccessBlockRoot)
	names, fields := x.elements()
	for i, name := range names {
		d.flag(name, *fields[i])
	}
	return d.end(publicAccessBlockRoot)
}

// OwnershipControls is the ObjectOwnership in the only rule of an OwnershipControls document.
type OwnershipControls string

// DecodeOwnershipControls decodes the body of PutBucketOwnershipControls. It does not check the value. Errors are those of
// DecodeDelete.
func DecodeOwnershipControls(r io.Reader) (x OwnershipControls, err error) {
	err = document(r, "OwnershipControls", func(s *scanner) error {
		return s.onlyChild("Rule", func() error {
			f, err := s.textChildren("ObjectOwnership")
			x = OwnershipControls(f.trimmed("ObjectOwnership"))
			return err
		})
	})
	return x, err
}

// AppendXML appends the OwnershipControls document.
func (x OwnershipControls) AppendXML(dst []byte) []byte {
	d := begin(dst, "OwnershipControls")
	d.open("Rule")
	d.text("ObjectOwnership", string(x))
	d.close("Rule")
	return d.end("OwnershipControls")
}

// PolicyStatus is the response to GetBucketPolicyStatus.
type PolicyStatus struct{ IsPublic bool }

// AppendXML appends the PolicyStatus document.
func (x PolicyStatus) AppendXML(dst []byte) []byte {
	d := begin(dst, "PolicyStatus")
	d.flag("IsPublic", x.IsPublic)
	return d.end("PolicyStatus")
}

// AppendQueryError is like AppendError for the IAM and STS APIs.
func AppendQueryError(dst []byte, e *s3err.Error, _, requestID string) []byte {
	fault := "Sender"
	if e.Status >= 500 {
		fault = "Receiver"
	}
	d := doc{append(dst, declaration+`<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">`...)}
	d.open("Error")
	d.text("Type", fault)
	d.text("Code", string(e.Code))
	d.text("Message", e.Message)
	d.close("Error")
	d.text("RequestId", requestID)
	return d.end("ErrorResponse")
}
