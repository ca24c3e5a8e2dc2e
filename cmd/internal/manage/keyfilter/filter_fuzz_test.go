package keyfilter

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

// The advice about a resource counts the keys that it matches, so it must read wildcards as a policy does.
func FuzzAResourceMatchesAsInAPolicy(f *testing.F) {
	f.Add("a/*.jp?", "a/b/c.jpg")
	f.Add(`a\*[b]+`, `a\x[b]+`)
	f.Add(`\\?.`, `\\ab`)
	f.Add("?*", "ü\n")
	f.Fuzz(func(t *testing.T, text, key string) {
		resource, err := json.Marshal(bucketARN + "data/" + text)
		require.NoError(t, err)
		p, err := policy.Parse(`{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":`+string(resource)+`}}`, policy.IdentityPolicy)
		if err != nil || !utf8.ValidString(text) || !utf8.ValidString(key) || len(text)+len(key) > 1000 {
			t.Skip("it is no resource, or no key")
		}
		q := Filter{Kind: Resource, Text: text}.query(1)
		got := strings.HasPrefix(key, q.Prefix) && regexp.MustCompile(q.Pattern).MatchString(key)
		r := policy.Request{
			Principal: policy.Principal{Account: "1", ARN: "arn:aws:iam::1:user/ann"}, Action: "s3:GetObject", Resource: bucketARN + "data/" + key,
			ResourceAccount: "1", Context: policy.Keys{},
		}
		require.Equal(t, policy.Evaluate(&r, &policy.Set{Identity: []policy.Named{{Policy: p}}}).Effect == policy.Allow, got)
	})
}
