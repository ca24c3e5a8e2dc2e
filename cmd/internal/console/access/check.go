package access

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/keyfilter"
	"catena/s3api/policy"
)

// finding is a mistake in a policy, or a likely one.
type finding struct {
	// Line starts at 1. It is 0 if the finding is about the whole policy.
	Line    int    `json:"line"`
	Message string `json:"message"`
	IsError bool   `json:"isError"`
}

// maxWarnings limits the work for a policy that repeats a mistake thousands of times.
const maxWarnings = 20

func checkPolicy(r *web.Request) error {
	kind, err := strconv.ParseUint(r.FormValue("kind"), 10, 8)
	if err != nil || policy.Kind(kind) > policy.TrustPolicy {
		return invalid("Unknown kind of policy.")
	}
	text, bucket := submittedPolicy(r), r.FormValue("bucket")
	findings := check(text, policy.Kind(kind), bucket)
	for _, warning := range filterWarnings(r, text, bucket) {
		findings = append(findings, finding{Message: warning})
	}
	return r.JSON(findings)
}

// filterWarnings returns sentences about the resources and prefixes of a policy. bucket is empty unless it is a bucket policy.
func filterWarnings(r *web.Request, text, bucket string) []string {
	filters := slices.DeleteFunc(keyfilter.OfPolicy(text, bucket), func(f keyfilter.Filter) bool {
		return strings.HasPrefix(f.Bucket, "BUCKET") // the examples have this name
	})
	warnings := r.FilterWarnings(filters...)
	return warnings[:min(len(warnings), maxWarnings)]
}

// check returns the first error in a policy, or else its warnings.
func check(text string, kind policy.Kind, bucket string) []finding {
	findings := []finding{}
	_, p, err := policy.Accept(text, kind, bucket)
	if err != nil {
		f := finding{Message: err.Error(), IsError: true}
		if e, ok := errors.AsType[*policy.LineError](err); ok {
			f.Line, f.Message = e.Line, e.Err.Error()
		}
		return append(findings, f)
	}
	if kind == policy.BucketPolicy && p.IsPublic() {
		findings = append(findings, finding{Message: "this policy is public: it gives access to people without a key"})
	}
	if kind != policy.TrustPolicy {
		mistakes := p.Mistakes()
		for _, m := range mistakes[:min(len(mistakes), maxWarnings)] {
			findings = append(findings, finding{Line: mistakeLine(text, m), Message: m.Message})
		}
	}
	return findings
}

// mistakeLine returns the line of a mistake's item, or else the first line of its statement.
func mistakeLine(text string, m policy.Mistake) int {
	source, line := statementAt(text, m.Statement)
	if before, _, found := strings.Cut(strings.ToLower(source), strings.ToLower(strconv.Quote(m.Item))); found {
		line += strings.Count(before, "\n")
	}
	return line
}

// statementAt returns the source and the first line of statement n, counting from 1. Both are zero if there is none.
func statementAt(text string, n int) (source string, line int) {
	var doc struct{ Statement json.RawMessage }
	if json.Unmarshal([]byte(text), &doc) != nil {
		return "", 0
	}
	var list []json.RawMessage
	if json.Unmarshal(doc.Statement, &list) != nil {
		list = []json.RawMessage{doc.Statement}
	}
	offset := 0
	for i, raw := range list {
		if offset += strings.Index(text[offset:], string(raw)); i+1 == n {
			return string(raw), 1 + strings.Count(text[:offset], "\n")
		}
		offset += len(raw)
	}
	return "", 0
}
