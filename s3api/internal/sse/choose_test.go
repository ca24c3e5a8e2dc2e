package sse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// FuzzChoose checks that a request for encryption is never ignored, uses no key of another account, and is not repeated in an error.
func FuzzChoose(f *testing.F) {
	const key, digest = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", "cLyPS3KoaSFGi/joRB3OUQ=="
	for _, seed := range []string{"", "AES256", "aws:kms|alias/a|e30=", "aws:kms|arn:aws:kms:r:2:key/a", "|a", "aws:kms|" + key, "|||AES256|" + key + "|" + digest, "|||||" + key} {
		f.Add(seed)
	}
	names := []string{Header, KeyIDHeader, ContextHeader, CustomerAlgorithmHeader, CustomerKeyHeader, CustomerMD5Header}
	f.Fuzz(func(t *testing.T, values string) {
		var h head.Fields
		for i, value := range strings.SplitN(values, "|", len(names)) {
			if value != "" {
				h = append(h, head.Field{Name: names[i], Value: value})
			}
		}
		e, err := Choose(h, "1", s3xml.BucketEncryption{}, "2")
		if err != nil {
			require.NotEqual(t, 500, s3err.From(err).Status)
			require.NotContains(t, fmt.Sprint(*s3err.From(err)), key)
			return
		}
		require.Equal(t, len(h) == 0, e.Mode == objects.Unencrypted)
		require.Equal(t, h.Has(CustomerKeyHeader), e.Mode == objects.SSEC)
		require.Equal(t, e.Mode == objects.SSEKMS, e.Account == "1")
	})
}
