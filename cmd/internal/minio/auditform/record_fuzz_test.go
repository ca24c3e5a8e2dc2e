package auditform

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/audit"
)

// A client chooses the key, the path and the source of a copy. None of them may break the line or reveal a signature.
func FuzzARequestGivesOneRecord(f *testing.F) {
	f.Add("a/b", "/minio/admin/v3/add-user", "data/a")
	f.Add("*\n\"}\u2028", "/minio/admin/v3/a--b", "https://s3.test/data/a?versionId=1")
	f.Add("\xff", "/minio/admin/v3/-", "")
	f.Fuzz(func(t *testing.T, key, path, source string) {
		e := audit.Entry{Operation: "MinIOAdmin", Verdict: audit.Verdict{Action: "iam:CreateUser", Resource: "arn:aws:s3:::data/" + key}, HTTP: &audit.HTTP{Path: path}}
		e.HTTP.AddRequestHeader("x-amz-copy-source", source+"?X-Amz-Signature=1")
		require.NotContains(t, strings.TrimSuffix(string(Form{}.Entry(&e)), "\n"), "\n")

		r := recordOf(t, e)
		require.Equal(t, []string{"data", string([]rune(key))}, []string{r.API.Bucket, r.API.Object})
		require.Regexp(t, `^[A-Z][A-Za-z]+$`, r.API.Name)
		require.NotContains(t, r.RequestHeader["X-Amz-Copy-Source"], "?")
	})
}
