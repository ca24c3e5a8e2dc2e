package clustersim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

// The site has the last copy of a write that a recovery has lost. Only the operator may let the older object replace it.
func TestARecoveryHoldsReplication(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		site, err := StartSite()
		require.NoError(t, err)
		defer site.Close()
		ctx, c := testContext(t), build(t, Config{Tablets: 1, DataChains: 1, Site: site})
		put := func(content string) {
			_, err := c.Process().Put(ctx, copiedBucket, "key", []byte(content), objects.Condition{})
			require.NoError(t, err)
		}
		checkCopy := func(want string) error {
			_, got, err := getVersion(ctx, site.backend, copiedBucket, "key", "")
			if err == nil && string(got) != want {
				return fmt.Errorf("the site has the %s object in place of the %s one", got, want)
			}
			return err
		}
		awaitCopy := func(want string) {
			require.NoError(t, waitUntil(within(t, time.Minute), "the object is copied", func() error { return checkCopy(want) }))
		}
		require.NoError(t, c.Start(ctx))
		require.NoError(t, (&Load{bucket: copiedBucket}).Prepare(ctx, c.Process()))
		require.NoError(t, c.Process().replicateToSite(ctx, rule.Replication{Bucket: copiedBucket, Rules: rule.Rules{{}}}))
		put("older")
		awaitCopy("older")
		disk := c.Disks()[0]
		image := c.Image(disk)
		put("newer")
		awaitCopy("newer")

		require.NoError(t, errors.Join(c.Kill(), c.RollBack(disk, image)))
		keepOnly(t, c, disk)
		recoverMachine(t, c, disk)
		for range 2 { // the hold outlasts a restart
			require.NoError(t, c.Start(ctx))
			time.Sleep(90 * time.Second)
			report, err := c.Process().replicationStatus(ctx, copiedBucket)
			require.NoError(t, errors.Join(err, c.Kill()))
			require.NoError(t, checkCopy("newer"))
			require.Equal(t, adminapi.ReplicationHeld, report.State)
			require.Zero(t, report.CompleteUpTo)
		}

		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Process().manageReplication(func(s *replicate.Service) error { return s.ResumeAndOverwrite(ctx, copiedBucket, "") }))
		awaitCopy("older")
		require.NoError(t, c.Stop())
	})
}
