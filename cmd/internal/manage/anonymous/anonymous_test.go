package anonymous

import (
	"encoding/json"
	"testing"

	sdk "github.com/minio/minio-go/v7/pkg/policy"
	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

func TestLevelsAgreeWithMinIOsSDK(t *testing.T) {
	for l, theirs := range map[Level]sdk.BucketPolicy{Download: sdk.BucketPolicyReadOnly, Upload: sdk.BucketPolicyWriteOnly, Public: sdk.BucketPolicyReadWrite} {
		raw, err := json.Marshal(sdk.BucketAccessPolicy{Version: "2012-10-17", Statements: sdk.SetPolicy(nil, theirs, "site", "")})
		require.NoError(t, err)
		require.Equal(t, l, Of(string(raw), "site"))

		text, err := Set("", "site", l)
		require.NoError(t, err)
		var p sdk.BucketAccessPolicy
		require.NoError(t, json.Unmarshal([]byte(text), &p))
		require.Equal(t, theirs, sdk.GetPolicy(p.Statements, "site", ""))
	}
}

// others are statements that no level includes, and whether each is public.
var others = map[string]bool{
	`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*"}`:                                                      false,
	`{"Effect":"Allow","Principal":{"AWS":"123456789012"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*"}`:                                  false,
	`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/img/*"}`:                                                 true,
	`{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::site/*"}`:                                                             true,
	`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*","Condition":{"Bool":{"aws:SecureTransport":"true"}}}`: true,
}

func TestSetKeepsOtherStatements(t *testing.T) {
	for other, isPublic := range others {
		text := `{"Id":"mine","Statement":` + other + `}`
		for _, l := range []Level{Public, Read, Upload, Download, None} {
			var err error
			text, err = Set(text, "site", l)
			require.NoError(t, err)
			_, _, err = policy.Accept(text, policy.BucketPolicy, "site")
			require.NoError(t, err)
			if isPublic {
				l = Custom
			}
			require.Equal(t, l, Of(text, "site"), text)
		}
		require.Equal(t, `{"Id":"mine","Statement":[`+other+`]}`, text)
	}
}

func TestHandwrittenPolicyIsRecognized(t *testing.T) {
	const text = `{"Statement": {"Sid": "Web", "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}}`
	require.Equal(t, Read, Of(text, "site"))
	for l, want := range map[Level]string{Read: text, None: ""} {
		got, err := Set(text, "site", l)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func FuzzSet(f *testing.F) {
	for other := range others {
		f.Add(`{"Statement":[` + other + `]}`)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, l := range levels {
			if once, err := Set(text, "site", l); err == nil {
				twice, err := Set(once, "site", l)
				require.NoError(t, err)
				require.Equal(t, once, twice)
				require.Contains(t, []Level{l, Custom}, Of(once, "site"))
			}
		}
	})
}
