package form

import (
	"fmt"
	"math"
	"strings"
	"time"

	"catena/s3api/s3err"
)

// Check checks the form against its policy, if it has one, and returns the sizes that the file may have. bucket is the
// bucket in the URL, which is the one that is written. Call Check only after the signature has been verified.
func (f *Form) Check(bucket string, now time.Time) (Range, error) {
	if named, ok := f.Fields.Lookup("bucket"); ok && named != bucket {
		return Range{}, s3err.NewMessage(s3err.AccessDenied, "The field 'bucket' differs from the bucket in the URL.")
	}
	encoded, ok := f.Fields.Lookup("policy")
	if !ok {
		return Range{Max: math.MaxInt64}, nil
	}
	p, err := parsePolicy(encoded)
	if err != nil {
		return Range{}, err
	}
	if now.After(p.expires) {
		return Range{}, denied("Policy expired.")
	}
	return p.size, f.checkConditions(p.conditions, bucket)
}

// checkConditions checks that all conditions hold, and that each field has one. A missing field counts as empty.
func (f *Form) checkConditions(conditions []condition, bucket string) error {
	covered := map[string]bool{}
	for _, c := range conditions {
		value := f.Fields.Get(c.field)
		if c.field == "bucket" {
			value = bucket
		}
		if !c.holds(value) {
			return denied("Policy Condition failed: " + c.describe())
		}
		covered[c.field] = true
	}
	if !covered["bucket"] {
		return denied("The policy has no condition for the bucket.")
	}
	for _, field := range f.Fields {
		if !covered[field.Name] && needsCondition(field.Name) {
			return denied("Extra input fields: " + shown(field.Name))
		}
	}
	return nil
}

// needsCondition reports whether a policy must mention a field. A checksum can only make an upload fail, and the signer
// seldom knows it.
func needsCondition(field string) bool {
	switch field {
	case "policy", "x-amz-signature", "signature", "awsaccesskeyid":
		return false
	}
	return !strings.HasPrefix(field, checksumPrefix)
}

func (c condition) holds(value string) bool {
	if c.operator == "eq" {
		return value == c.value
	}
	if c.field != "content-type" || c.value == "" {
		return strings.HasPrefix(value, c.value)
	}
	for item := range strings.SplitSeq(value, ",") { // browsers take "image/png, text/html" for HTML
		if !strings.HasPrefix(strings.Trim(item, " \t"), c.value) {
			return false
		}
	}
	return true
}

// describe returns the condition for an error. Errors are logged, so it omits values that can be secret.
func (c condition) describe() string {
	if c.field == "x-amz-security-token" || strings.HasSuffix(c.field, "-customer-key") || strings.HasSuffix(c.field, "redirect") {
		c.value = "..."
	}
	return fmt.Sprintf("[%q, %q, %q]", c.operator, "$"+shown(c.field), shown(c.value))
}

func denied(reason string) error {
	return s3err.NewMessage(s3err.AccessDenied, "Invalid according to Policy: "+reason)
}
