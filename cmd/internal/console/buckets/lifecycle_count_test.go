package buckets

import (
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/lifecycle"
)

func TestReachCountsWhatIsDue(t *testing.T) {
	r := reach{rule: lifecycle.Rule{Enabled: true, Days: 30, NoncurrentDays: 7, NewerNoncurrent: 1}, now: time.Now()}
	daysAgo := func(n int) time.Time { return r.now.AddDate(0, 0, -n) }
	for _, o := range []minio.ObjectInfo{
		{Key: "a", Size: 1, LastModified: daysAgo(1), IsLatest: true},
		{Key: "a", Size: 2, LastModified: daysAgo(2)},  // kept as the newest old version
		{Key: "a", Size: 4, LastModified: daysAgo(50)}, // replaced only two days ago
		{Key: "a", Size: 8, LastModified: daysAgo(60)},
		{Key: "b", Size: 16, LastModified: daysAgo(40), IsLatest: true},
		{Key: "c", LastModified: daysAgo(40), IsLatest: true, IsDeleteMarker: true},
		{Key: "c", Size: 32, LastModified: daysAgo(50)},
	} {
		r.add(o)
	}
	require.Equal(t, "It covers 2 objects (17 B) today, and deletes 1 object (16 B) at once.", r.objects.describe("object"))
	require.Equal(t, "It covers 2 old versions (12 B) today, and deletes 1 old version (8 B) at once.", r.versions.describe("old version"))
}
