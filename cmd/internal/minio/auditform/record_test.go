package auditform

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/audit"
)

func recordOf(t *testing.T, e audit.Entry) (r record) {
	require.NoError(t, json.Unmarshal(Form{}.Entry(&e), &r))
	return r
}

func TestARecordNamesOnlyAProvenCaller(t *testing.T) {
	for _, c := range []struct {
		principal, person string
		status            int
		key, parent       string
	}{
		{"arn:aws:sts::1:assumed-role/r/s", "Zoë", 403, "KEY", "Zoë"},
		{"arn:aws:iam::1:user/team/ann", "", 200, "KEY", "ann"},
		{"arn:aws:iam::1:user/KEY", "", 200, "KEY", ""},
		{"arn:aws:iam::1:root", "", 200, "KEY", ""},
		{audit.Unknown, "Zoë", 403, "", ""},
	} {
		r := recordOf(t, audit.Entry{Principal: c.principal, Status: c.status, Credential: audit.Credential{AccessKey: "KEY", Person: c.person}})
		require.Equal(t, []string{c.key, c.parent, c.person}, []string{r.AccessKey, r.ParentUser, r.Catena.Person}, c.principal)
	}
}

func TestOperationsHaveMinIOsNames(t *testing.T) {
	for want, c := range map[string]struct{ operation, action, path string }{
		"PutObjectPart":     {"UploadPart", "s3:PutObject", "/b/k"},
		"AssumeRole":        {"QueryAPI", "sts:AssumeRole", "/"},
		"AddServiceAccount": {"MinIOAdmin", "iam:CreateAccessKey", "/minio/admin/v3/add-service-account"},
		"MinIOAdmin":        {"MinIOAdmin", "", "/minio/admin/v3/made-up"},
	} {
		e := audit.Entry{Operation: c.operation, Verdict: audit.Verdict{Action: c.action}, HTTP: &audit.HTTP{Path: c.path}}
		require.Equal(t, want, recordOf(t, e).API.Name)
	}
}
