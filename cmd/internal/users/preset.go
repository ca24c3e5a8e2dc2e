package users

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// A preset becomes an inline policy with the preset's name and one statement, which lists the buckets.

// AllBuckets stands for every bucket in Rights.Buckets.
const AllBuckets = "*"

const bucketPrefix = "arn:aws:s3:::"

// presetActions returns what a preset allows, or nil if the name is not a preset. There are no wildcards, so that an action of a
// later release is not allowed by accident. No preset deletes versions: in a versioned bucket, a stolen key cannot destroy data.
func presetActions(name string) []string {
	// s3:ListAllMyBuckets takes effect only with AllBuckets.
	read := []string{
		"s3:ListAllMyBuckets", "s3:ListBucket", "s3:ListBucketVersions", "s3:GetBucketVersioning", "s3:GetObject", "s3:GetObjectVersion",
		"s3:GetObjectTagging", "s3:GetObjectVersionTagging",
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
}

// PresetDocument returns the policy that a preset stands for.
func PresetDocument(name string, buckets []string) json.RawMessage {
	s := presetStatement{Effect: "Allow", Action: presetActions(name)}
	for _, b := range slices.Compact(slices.Sorted(slices.Values(buckets))) {
		if b == AllBuckets {
			s.Resource = append(s.Resource, "*")
		} else {
			s.Resource = append(s.Resource, bucketPrefix+b, bucketPrefix+b+"/*")
		}
	}
	doc, _ := json.Marshal(presetPolicy{"2012-10-17", []presetStatement{s}}) // cannot fail
	return doc
}

// presetBuckets is the inverse of PresetDocument. It returns nil for any other document.
func presetBuckets(name string, doc []byte) (buckets []string) {
	var p presetPolicy
	if !IsPreset(name) || json.Unmarshal(doc, &p) != nil || len(p.Statement) != 1 {
		return nil
	}
	for _, r := range p.Statement[0].Resource {
		if !strings.Contains(r, "/") {
			buckets = append(buckets, strings.TrimPrefix(r, bucketPrefix))
		}
	}
	if !bytes.Equal(doc, PresetDocument(name, buckets)) {
		return nil
	}
	return buckets
}
