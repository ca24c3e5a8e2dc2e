package iamclient

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"catena/s3api/bucketsetting"
)

// A preset becomes an inline policy with the preset's name. Its first statement lists the whole buckets, if it has any.

// AllBuckets stands for every bucket in Rights.Buckets.
const AllBuckets = "*"

const bucketPrefix = "arn:aws:s3:::"

// presetActions returns what a preset allows, or nil if the name is not a preset. There are no wildcards, so that an action of a
// later release is not allowed by accident. No preset deletes versions: in a versioned bucket, a stolen key cannot destroy data.
func presetActions(name string) []string {
	// The lists must not grow with the table of settings: presetBuckets recognizes a stored preset by its bytes.
	// s3:ListAllMyBuckets takes effect only with AllBuckets.
	read := []string{
		"s3:ListAllMyBuckets", "s3:ListBucket", "s3:ListBucketVersions", bucketsetting.Versioning.GetAction, "s3:GetObject", "s3:GetObjectVersion",
		"s3:GetObjectTagging", "s3:GetObjectVersionTagging",
		"s3:GetObjectAcl", bucketsetting.ACL.GetAction, bucketsetting.CORS.GetAction, bucketsetting.Lifecycle.GetAction, // for s3cmd
	}
	write := []string{"s3:PutObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"}
	manage := []string{"s3:CreateBucket", "s3:ListBucketMultipartUploads", "s3:DeleteObject", "s3:PutObjectTagging", "s3:DeleteObjectTagging"}
	locate := []string{"s3:GetBucketLocation"}
	switch name {
	case "readonly":
		return slices.Concat(locate, read)
	case "writeonly":
		return slices.Concat(locate, write)
	case "readwrite":
		return slices.Concat(locate, read, write, manage)
	}
	return nil
}

// IsPreset reports whether name is readonly, readwrite or writeonly.
func IsPreset(name string) bool { return presetActions(name) != nil }

type presetPolicy struct {
	Version   string
	Statement []presetStatement
}

type presetStatement struct {
	Effect           string
	Action, Resource []string
	Condition        presetCondition
}

type presetCondition struct {
	StringEquals map[string]string
	StringLike   map[string][]string `json:",omitempty"`
	Null         map[string]bool     `json:",omitempty"`
}

// inOwnAccount excludes the buckets of other accounts. An ARN has only the bucket's name, so another account could
// otherwise take that name first and receive the uploads.
func inOwnAccount() presetCondition {
	return presetCondition{StringEquals: map[string]string{"aws:ResourceAccount": "${aws:PrincipalAccount}"}}
}

// withPrivateACL is like inOwnAccount, and also requires an ACL whose only grantee is the account.
func withPrivateACL(canonicalID string) presetCondition {
	const grant = "s3:x-amz-grant-"
	c := inOwnAccount()
	c.StringEquals[grant+"full-control"] = "id=" + canonicalID
	c.Null = map[string]bool{grant + "read": true, grant + "write": true, grant + "read-acp": true, grant + "write-acp": true}
	return c
}

// PresetDocument returns the policy that a preset stands for in the account with the canonical id.
func PresetDocument(name, canonicalID string, buckets []string) json.RawMessage {
	var all, objects, folders []string
	for _, b := range slices.Compact(slices.Sorted(slices.Values(buckets))) {
		switch {
		case b == AllBuckets:
			all = append(all, "*")
		case strings.Contains(b, "/"):
			folders = append(folders, b)
			b = strings.TrimSuffix(escapeFolder(b), "/")
		default:
			all = append(all, bucketPrefix+b, bucketPrefix+b+"/*")
		}
		objects = append(objects, bucketPrefix+b+"/*")
	}
	var statements []presetStatement
	if len(all) > 0 {
		statements = append(statements, presetStatement{"Allow", presetActions(name), all, inOwnAccount()})
	}
	if len(folders) > 0 {
		statements = append(statements, folderStatements(presetActions(name), folders)...)
	}
	if name == "readwrite" { // s3cmd sets the ACL of each copy
		statements = append(statements, presetStatement{"Allow", []string{"s3:PutObjectAcl"}, objects, withPrivateACL(canonicalID)})
	}
	doc, _ := json.Marshal(presetPolicy{"2012-10-17", statements}) // cannot fail
	return doc
}

// presetBuckets is the inverse of PresetDocument. It returns nil for any other document.
func presetBuckets(name, canonicalID string, doc []byte) (buckets []string) {
	var p presetPolicy
	if !IsPreset(name) || json.Unmarshal(doc, &p) != nil || len(p.Statement) == 0 {
		return nil
	}
	for i, statement := range p.Statement {
		for _, r := range statement.Resource {
			switch path := strings.TrimPrefix(r, bucketPrefix); {
			case strings.Count(path, "/") > 1:
				buckets = append(buckets, unescapeFolder.Replace(strings.TrimSuffix(path, "*")))
			case i == 0 && !strings.Contains(path, "/"):
				buckets = append(buckets, path)
			}
		}
	}
	buckets = slices.Compact(slices.Sorted(slices.Values(buckets)))
	if !bytes.Equal(doc, PresetDocument(name, canonicalID, buckets)) {
		return nil
	}
	return buckets
}
