package s3api

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"catena/s3api/quota"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Quotas charge RowBytes instead of a row's real size. If a limit grew beyond it, metadata could take more space than the quota.
func TestRowBytesCoverTheLargestRow(t *testing.T) {
	tags := maxObjectTags * (maxTagKey + maxTagValue) * utf8.UTFMax
	require.LessOrEqual(t, route.MaxKeyLength+maxStoredHeaders+tags, quota.RowBytes)
}

// Regression: a Content-Type in a presigned query was stored in addition to 8 KiB of header lines.
func TestStoredHeadersAreLimitedTogether(t *testing.T) {
	half := strings.Repeat("x", maxStoredHeaders/2)
	_, err := headerMeta(request("content-type", half, "cache-control", half))
	require.NoError(t, err)
	_, err = headerMeta(request("content-type", half, "cache-control", half, "x-amz-meta-a", ""))
	require.True(t, s3err.Is(err, s3err.MetadataTooLarge), err)
}
