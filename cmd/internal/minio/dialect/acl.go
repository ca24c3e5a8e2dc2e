package dialect

import (
	"slices"
	"strings"
)

var objectACLActions = []string{"s3:GetObjectAcl", "s3:GetObjectVersionAcl", "s3:PutObjectAcl", "s3:PutObjectVersionAcl"}

// tieACLsToBuckets adjusts a translated S3 statement, because MinIO decides on an object's ACL by the rights to its bucket.
// A Deny for a bucket then covers the ACLs of its objects, and an Allow for only some objects does not.
func (s statement) tieACLsToBuckets() []statement {
	actions := slices.DeleteFunc(slices.Clone(objectACLActions), func(a string) bool { return !s.matches(a) })
	var contents []string
	isPartial := false
	for _, pattern := range s.Resource {
		bucket, _, hasKey := strings.Cut(pattern, "/")
		isPartial = isPartial || !slices.Contains(s.Resource, bucket)
		if !hasKey && !strings.HasSuffix(bucket, "*") && !slices.Contains(s.Resource, bucket+"/*") {
			contents = append(contents, bucket+"/*")
		}
	}
	switch {
	case len(actions) == 0 || slices.Contains(s.Resource, "*"):
	case s.denies() && contents != nil:
		return []statement{s, {Effect: s.Effect, Action: actions, Resource: contents, Condition: s.Condition}}
	case s.denies() || !isPartial:
	case s.matches("s3:*"): // the resources exclude other services
		s.Action, s.NotAction = nil, actions
	default:
		s.Action = slices.DeleteFunc(s.Action, func(a string) bool { return slices.Contains(actions, a) })
	}
	return []statement{s}
}
