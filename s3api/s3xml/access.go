package s3xml

import (
	"cmp"
	"errors"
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
	err = document(r, "AccessControlPolicy", group(
		optional("Owner", group(optional("ID", trimmed(&x.Owner.ID)), optional("DisplayName", ignored()))),
		optional("AccessControlList", group(list("Grant", 0, MaxGrants, &x.Grants, grant))),
	))
	if s3err.Is(err, s3err.MalformedXML) {
		err = s3err.NewMessage(s3err.MalformedACLError, s3err.From(err).Message)
	}
	return x, err
}

// grant allows empty names of the grantee, and the Type that MinIO returns, because some clients send all fields of their struct.
func grant(g *Grant) reader {
	return group(
		required("Grantee", group(
			optional("ID", trimmed(&g.ID)), optional("URI", trimmed(&g.URI)), optional("EmailAddress", trimmed(&g.Email)),
			optional("DisplayName", ignored()), optional("Type", ignored()),
		).then(func() error {
			if name := cmp.Or(g.ID, g.URI, g.Email); name == "" || name != g.ID+g.URI+g.Email {
				return errors.New("want exactly one of ID, URI and EmailAddress")
			}
			return nil
		})),
		required("Permission", oneOf(&g.Permission, "READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL")),
	)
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
	var children []child
	for i, name := range names {
		children = append(children, optional(name, boolean(fields[i])))
	}
	return x, document(r, publicAccessBlockRoot, group(children...))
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

// DecodeOwnershipControls decodes the body of PutBucketOwnershipControls. Errors are those of DecodeDelete.
func DecodeOwnershipControls(r io.Reader) (x OwnershipControls, err error) {
	ownership := oneOf((*string)(&x), "BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter")
	err = document(r, "OwnershipControls", group(required("Rule", group(required("ObjectOwnership", ownership)))))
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
