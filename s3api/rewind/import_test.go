package rewind_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/rewind"
)

func TestARestoreReachesTheHistoryAtTheSource(t *testing.T) {
	simulate(t, 1000, func(t *testing.T, f *fixture) {
		year := func(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }
		run, err := f.BeginMigration(ctx, cluster.NewMigration{Bucket: "b", Owner: "me", Created: year(1990)})
		require.NoError(t, err)
		var states []map[string]string
		for n := 1991; n < 1999; n++ {
			v := &objects.ImportedVersion{ID: year(n).Format("foreign-2006"), Modified: year(n), ETag: year(n).Format("opaque-2006")}
			_, err := f.Put(objects.WithImport(ctx, objects.Import{Run: run, Version: v}), objects.Put{Bucket: "b", Key: "k"}, newBody(noise(n, 200), checksum.CRC32))
			require.NoError(t, err)
			states = append(states, f.state("b"))
		}
		q := rewind.Request{Bucket: "b", When: "1992-06-01T00:00:00Z"}
		f.refused(q, "catena migrate finish")
		require.NoError(t, f.FinishMigration(ctx, "b", run))
		f.run(q)
		require.Equal(t, states[1], f.state("b"))
	})
}
