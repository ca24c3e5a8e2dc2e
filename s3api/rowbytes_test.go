package s3api

import (
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/quota"
	"catena/s3api/route"
)

// Quotas charge RowBytes instead of a row's real size. If a limit grew beyond it, metadata could take more space than the quota.
func TestRowBytesCoverTheLargestRow(t *testing.T) {
	headers := head.Limits{}.WithDefaults().MaxFields
	tags := maxObjectTags * (maxTagKey + maxTagValue) * utf8.UTFMax
	require.LessOrEqual(t, route.MaxKeyLength+headers+tags, quota.RowBytes)
}
