package dialect

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
)

// covers maps each of MinIO's S3 actions to the further actions that it allows or denies.
var covers = func() map[string]string {
	m := map[string]string{}
	for name := range strings.FieldsSeq(`AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket DeleteBucketCors
		ForceDeleteBucket GetBucketCors GetBucketLocation GetBucketPolicyStatus GetObjectLegalHold GetObjectRetention
		GetObjectVersionAttributes GetObjectVersionForReplication HeadBucket ListAllMyBuckets ListBucketMultipartUploads ListBucketVersions
		ListMultipartUploadParts ListenBucketNotification ListenNotification PutBucketCors PutObject PutObjectFanOut PutObjectLegalHold
		PutObjectRetention ReplicateDelete ReplicateObject ReplicateTags ResetBucketReplicationState RestoreObject`) {
		m[name] = ""
	}
	for _, s := range bucketsetting.All {
		if s.IsAtMinIO {
			for _, method := range []string{"GET", "PUT", "DELETE"} {
				m[strings.TrimPrefix(s.Action(method), "s3:")] = ""
			}
		}
	}
	maps.Copy(m, map[string]string{
		"GetObject":           "GetObjectVersion",
		"GetObjectVersion":    "GetObject",
		"GetObjectAttributes": "GetObjectVersionAttributes",
		"DeleteObject":        "DeleteObjectVersion",
		"ListBucket":          "ListBucketVersions",
		"GetObjectTagging":    "GetObjectVersionTagging",
		"PutObjectTagging":    "PutObjectVersionTagging",
		"DeleteObjectTagging": "DeleteObjectVersionTagging",
		"GetBucketTagging":    "ListTagsForResource",
		"PutBucketTagging":    "TagResource UntagResource",
		// At MinIO only a bucket's policy can share it.
		"GetBucketPolicy": "GetBucketAcl GetObjectAcl GetObjectVersionAcl GetBucketOwnershipControls GetBucketPublicAccessBlock",
		"PutBucketPolicy": "PutBucketAcl",
	})
	return m
}()

// sharing has the other ways to publish objects. A Deny of PutBucketPolicy covers them.
const sharing = "PutObjectAcl PutObjectVersionAcl PutBucketOwnershipControls PutBucketPublicAccessBlock"

// onlyDenied has the actions that allow nothing on their own at MinIO.
var onlyDenied = strings.Fields("DeleteObjectVersion GetObjectVersionTagging PutObjectVersionTagging DeleteObjectVersionTagging")

var s3Names = append(slices.Sorted(maps.Keys(covers)), onlyDenied...)

func matchesAny(patterns []string, action string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, action) // a malformed pattern matches nothing
		return ok
	})
}

// checkAction refuses what MinIO refuses, except for Amazon's S3 actions. Those can only deny.
func checkAction(pattern string) error {
	service, _, _ := strings.Cut(pattern, ":")
	isKnown := slices.Contains([]string{"admin", "kms", "sts"}, service) || policy.IsBucketAction(pattern) || policy.IsObjectAction(pattern)
	if isKnown || slices.ContainsFunc(s3Names, func(name string) bool { return matchesAny([]string{pattern}, "s3:"+name) }) {
		return nil
	}
	return fmt.Errorf("%.100q is not an action of MinIO; `catena policy add` takes those of Amazon and Catena", pattern)
}

// s3Actions returns the S3 actions that a statement allows or denies.
func (s statement) s3Actions() (actions []string) {
	if s.matches("s3:*") && s.NotAction == nil {
		return []string{"s3:*"}
	}
	for _, name := range s3Names {
		if !s.matches("s3:"+name) || !s.denies() && slices.Contains(onlyDenied, name) {
			continue
		}
		names := name + " " + covers[name]
		if name == "PutBucketPolicy" && s.denies() {
			names += " " + sharing
		}
		for name := range strings.FieldsSeq(names) {
			actions = append(actions, "s3:"+name)
		}
	}
	if s.denies() {
		actions = append(actions, s.actionsOf("s3")...)
	}
	slices.Sort(actions)
	return slices.Compact(actions)
}

// actionsOf returns the patterns in Action that name a service.
func (s statement) actionsOf(service string) []string {
	return slices.DeleteFunc(slices.Clone(s.Action), func(a string) bool { return !strings.HasPrefix(a, service+":") })
}

func (s statement) matches(action string) bool {
	return (s.Action == nil || matchesAny(s.Action, action)) && !matchesAny(s.NotAction, action)
}
