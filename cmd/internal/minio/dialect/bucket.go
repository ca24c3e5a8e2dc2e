package dialect

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"catena/s3api/policy"
)

const principalTypeKey = "aws:PrincipalType"

// publishing has the actions that `mc anonymous` writes.
var publishing = strings.Fields(`s3:AbortMultipartUpload s3:DeleteObject s3:GetBucketLocation s3:GetObject s3:ListBucket
	s3:ListBucketMultipartUploads s3:ListMultipartUploadParts s3:PutObject`)

// signatureKeys matches the keys that have a value for an unsigned request at MinIO, but none here.
var signatureKeys = regexp.MustCompile(`(?i)aws:username|s3:authtype|s3:signature(age|version)`)

// TranslateForBucket returns the bucket policy that stands for one of MinIO, or "" if that has no effect.
//
// MinIO applies a bucket's policy only to unsigned requests, so each statement gets that condition. The exception is a policy that
// `mc anonymous` could have written: with a condition, `mc anonymous set none` would succeed and leave the bucket public.
func TranslateForBucket(text, bucket string) (string, error) {
	var in document
	if err := decodeStrictly([]byte(text), &in); err != nil {
		return "", err
	}
	out := document{Version: "2012-10-17", ID: in.ID}
	isPlain := !slices.ContainsFunc(in.Statement, func(s statement) bool { return !s.onlyPublishes(bucket) })
	for i, s := range in.Statement {
		if !slices.ContainsFunc(principals(s.Principal), matchesNoName) {
			continue
		}
		parts := []statement{s}
		if !isPlain {
			var err error
			if parts, err = s.translateForUnsigned(); err != nil {
				return "", fmt.Errorf("statement %d: %w", i+1, err)
			}
		}
		for _, p := range parts {
			p.Principal = map[string][]string{"AWS": {"*"}}
			out.Statement = append(out.Statement, p)
		}
	}
	if out.Statement == nil {
		return "", nil
	}
	encoded, err := json.Marshal(out)
	if err != nil {
		return "", err
	}
	stored, _, err := policy.Accept(string(encoded), policy.BucketPolicy, bucket)
	return stored, err
}

// AdoptForBucket returns the form to store of a bucket policy with Amazon's meaning. It refuses one that depends on the identities or
// the networks of another store.
func AdoptForBucket(text, bucket string) (string, error) {
	stored, _, err := policy.Accept(text, policy.BucketPolicy, bucket)
	if err != nil {
		return "", err
	}
	var in document
	if decodeStrictly([]byte(stored), &in) != nil { // Accept has checked the other elements
		return "", errors.New("it has a NotPrincipal, which names identities of the source")
	}
	for i, s := range in.Statement {
		if names := principals(s.Principal); !slices.Equal(names, []string{"*"}) {
			return "", fmt.Errorf("statement %d names identities of the source: %.200s", i+1, strings.Join(names, ", "))
		}
		if condition, _ := json.Marshal(s.Condition); callerKeys.Match(condition) {
			return "", fmt.Errorf("statement %d has a condition on the identities of the source", i+1)
		}
		if err := s.checkKeys(); err != nil {
			return "", fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return stored, nil
}

var callerKeys = regexp.MustCompile(`(?i)"aws:(username|userid|principal(arn|account|tag/))`)

// principals returns the names in a Principal element, sorted.
func principals(element any) (names []string) {
	switch v := element.(type) {
	case string:
		return []string{v}
	case []any:
		for _, item := range v {
			names = append(names, principals(item)...)
		}
	case map[string]any:
		return principals(slices.Collect(maps.Values(v)))
	}
	slices.Sort(names)
	return names
}

// matchesNoName reports whether a principal matches the empty name, which MinIO gives to the sender of an unsigned request.
func matchesNoName(pattern string) bool {
	rest := strings.TrimLeft(pattern, "*")
	return rest == "" || rest == "?"
}

func (s statement) onlyPublishes(bucket string) bool {
	isOther := func(action string) bool { return !slices.Contains(publishing, action) }
	isInexact := func(r string) bool {
		return !strings.HasPrefix(r+"/", bucketPrefix+bucket+"/") || strings.Contains(r, "${")
	}
	needsBucket := slices.ContainsFunc(s.Action, policy.IsBucketAction)
	equals := s.Condition["StringEquals"]
	onlyPrefix := len(s.Condition) == 1 && len(equals) == 1 && equals["s3:prefix"] != nil && !variable.Match(equals["s3:prefix"])
	return s.Effect == "Allow" && s.NotAction == nil && s.NotResource == nil && (len(s.Condition) == 0 || onlyPrefix) &&
		!slices.ContainsFunc(s.Action, isOther) && !slices.ContainsFunc(s.Resource, isInexact) &&
		(!needsBucket || slices.Contains(s.Resource, bucketPrefix+bucket))
}

func (s statement) translateForUnsigned() ([]statement, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	if condition, _ := json.Marshal(s.Condition); signatureKeys.Match(condition) {
		return nil, fmt.Errorf("an unsigned request has no key %s here", signatureKeys.Find(condition))
	}
	if s.Condition["StringEquals"][principalTypeKey] != nil {
		return nil, fmt.Errorf("the key %s has other values here", principalTypeKey)
	}
	s.Condition = s.Condition.with("StringEquals", principalTypeKey, "Anonymous")
	parts, err := s.translateS3()
	for i := range parts {
		parts[i].Action = slices.DeleteFunc(parts[i].Action, isOnlyMinIOs)
	}
	return slices.DeleteFunc(parts, func(p statement) bool { return len(p.Action)+len(p.NotAction) == 0 }), err
}

// isOnlyMinIOs reports whether an action names no request that a bucket's policy decides here.
func isOnlyMinIOs(action string) bool {
	return !strings.ContainsAny(action, "*?") && !policy.IsBucketAction(action) && !policy.IsObjectAction(action)
}
