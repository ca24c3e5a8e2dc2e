package mc

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"

	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
)

// A canned policy gets its record when it is first attached. Until then, only this package lists it.
const cannedPath = "/minio/"

// CannedPolicy returns the path and the translation of a policy that every MinIO has. The document is empty for other names.
func CannedPolicy(name string) (path, document string) {
	if source := dialect.Canned()[name]; source != "" {
		document, _ = dialect.Translate(source) // a test translates all of them
	}
	return cannedPath, document
}

func malformedPolicy(err error) error {
	return failure(http.StatusBadRequest, "XMinioMalformedIAMPolicy", "%v", err)
}

// findPolicy returns a managed policy of the account or a built-in one, or nil if there is none.
func (c *call) findPolicy(name string) (*iam.Entity, error) {
	builtin := iam.Entity{Kind: iam.KindPolicy, Account: iam.BuiltinAccount, Path: "/", Name: name}
	return cmp.Or(c.named(iam.KindPolicy, name), c.ByARN(builtin.ARN())), c.Do("ListPolicies", "MaxItems", "1")
}

func (c *call) createPolicy(path, name, source string) error {
	document, err := dialect.Translate(source)
	if err != nil {
		return malformedPolicy(err)
	}
	return explainConflict(c.Do("CreatePolicy", "Path", path, "PolicyName", name, "PolicyDocument", document))
}

func putPolicy(c *call) (any, error) {
	p, err := c.findPolicy(c.param("name"))
	if err != nil {
		return nil, err
	}
	if p == nil || p.Account == iam.BuiltinAccount {
		return nil, c.createPolicy("/", c.param("name"), string(c.body))
	}
	document, err := dialect.Translate(string(c.body))
	if err != nil {
		return nil, malformedPolicy(err)
	}
	if err := c.deleteUnusedVersions(p); err != nil {
		return nil, err
	}
	return nil, c.Do("CreatePolicyVersion", "PolicyArn", p.ARN(), "PolicyDocument", document, "SetAsDefault", "true")
}

func (c *call) deleteUnusedVersions(p *iam.Entity) error {
	for _, v := range p.Versions {
		if v.Number == p.DefaultVersion {
			continue
		}
		if err := c.Do("DeletePolicyVersion", "PolicyArn", p.ARN(), "VersionId", fmt.Sprint("v", v.Number)); err != nil {
			return err
		}
	}
	return nil
}

// removePolicy succeeds for a missing policy, as MinIO does.
func removePolicy(c *call) (any, error) {
	p, err := c.findPolicy(c.param("name"))
	if err != nil || p == nil {
		return nil, err
	}
	if c.CountReferrers(p.ID, c.account()) > 0 {
		return nil, failure(http.StatusBadRequest, "XMinioIAMPolicyInUse", "The policy cannot be removed, as it is in use. See `mc admin policy entities`.")
	}
	if err := c.deleteUnusedVersions(p); err != nil {
		return nil, err
	}
	return nil, c.Do("DeletePolicy", "PolicyArn", p.ARN())
}

// readPolicy returns the version that is in force, with the document that its author wrote.
func (c *call) readPolicy(p *iam.Entity) (iam.Version, error) {
	for _, v := range p.Versions {
		if v.Number == p.DefaultVersion {
			v.Document = dialect.Source(v.Document)
			return v, c.Do("GetPolicyVersion", "PolicyArn", p.ARN(), "VersionId", fmt.Sprint("v", v.Number))
		}
	}
	return iam.Version{Document: "{}"}, nil // the record is damaged
}

func showPolicy(c *call) (any, error) {
	name := c.param("name")
	p, err := c.findPolicy(name)
	v, info := iam.Version{Document: dialect.Canned()[name]}, object{"PolicyName": name}
	if err == nil && p != nil {
		v, err = c.readPolicy(p)
		info["CreateDate"], info["UpdateDate"] = p.Created, v.Created
	}
	info["Policy"] = json.RawMessage(v.Document)
	switch {
	case err != nil:
		return nil, err
	case v.Document == "":
		return nil, notFound(iam.KindPolicy)
	case c.param("v") != "2":
		return info["Policy"], nil
	}
	return info, nil
}

func listPolicies(c *call) (any, error) {
	if err := c.Do("ListPolicies"); err != nil {
		return nil, err
	}
	documents := object{}
	for name, document := range dialect.Canned() {
		documents[name] = json.RawMessage(document)
	}
	for _, p := range c.List(iam.KindPolicy, c.account(), "") {
		v, err := c.readPolicy(p)
		if err != nil {
			return nil, err
		}
		documents[p.Name] = json.RawMessage(v.Document)
	}
	return documents, nil
}
