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

// conditions has values by operator and key.
type conditions map[string]map[string]json.RawMessage

// with returns a copy with one more condition.
func (c conditions) with(operator, key string, values ...string) conditions {
	out := conditions{}
	maps.Copy(out, c)
	out[operator] = map[string]json.RawMessage{}
	maps.Copy(out[operator], c[operator])
	out[operator][key], _ = json.Marshal(values) // strings can be encoded
	return out
}

// commonKeys have the same values in both stores. Others, such as aws:groups, are absent here or spelled differently.
var commonKeys = strings.Fields(`aws:currenttime aws:epochtime aws:referer aws:securetransport aws:sourceip aws:useragent aws:username
	s3:authtype s3:delimiter s3:existingobjecttag s3:locationconstraint s3:max-keys s3:object-lock-legal-hold s3:object-lock-mode
	s3:object-lock-remaining-retention-days s3:object-lock-retain-until-date s3:prefix s3:requestobjecttag s3:requestobjecttagkeys
	s3:signatureage s3:signatureversion s3:x-amz-content-sha256 s3:x-amz-metadata-directive s3:x-amz-server-side-encryption
	s3:x-amz-server-side-encryption-aws-kms-key-id s3:x-amz-server-side-encryption-customer-algorithm s3:x-amz-storage-class
	ldap:username ldap:user ldap:groups jwt:` + strings.Join(policy.PersonClaims(), " jwt:"))

var (
	variable = regexp.MustCompile(`\$\{(\w+:[^}]*)\}`)
	// holdsWithoutKey matches the operators that an absent key can satisfy.
	holdsWithoutKey = regexp.MustCompile(`Not|Null|IfExists|ForAllValues`)
	// distinguishedName matches a part of a DN, which is the aws:username of a person from LDAP only at MinIO.
	distinguishedName = regexp.MustCompile(`(?i)\b(cn|uid|ou|dc)=`)
	// escapedLetter matches a byte beyond ASCII in JSON, as MinIO writes it in the DNs of ldap:user and ldap:groups.
	escapedLetter = regexp.MustCompile(`(?i)\\\\[89a-f][0-9a-f]`)
)

// checkKeys refuses a condition key or variable outside commonKeys, unless its failure to match can only allow less.
func (s statement) checkKeys() error {
	var keys []string
	texts := slices.Clone(s.NotResource)
	if s.denies() {
		texts = slices.Clone(s.Resource)
	}
	for operator, block := range s.Condition {
		for key, values := range block {
			if s.denies() || holdsWithoutKey.MatchString(operator) || strings.EqualFold(key, ActionKey) {
				keys, texts = append(keys, key), append(texts, string(values))
				if strings.EqualFold(key, "aws:username") && distinguishedName.Match(values) {
					return errors.New("aws:username is never a DN here, so the policy could allow more: use ldap:user")
				}
				if strings.HasPrefix(strings.ToLower(key), "ldap:") && escapedLetter.Match(values) {
					return fmt.Errorf("%.100s has letters beyond ASCII as text here, so the policy could allow more: write them without escapes", key)
				}
			}
		}
	}
	for _, match := range variable.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		if strings.HasSuffix(strings.ToLower(match[1]), ":groups") {
			return fmt.Errorf("the variable %.100s matches nothing here for a person in several groups, so the policy could allow more", match[0])
		}
		keys = append(keys, match[1])
	}
	for _, key := range slices.Sorted(slices.Values(keys)) {
		if name, _, _ := strings.Cut(strings.ToLower(key), "/"); !slices.Contains(commonKeys, name) {
			return fmt.Errorf("the key %.100q has other values here than at MinIO or Amazon, or none, so the policy could allow more", key)
		}
	}
	return nil
}
