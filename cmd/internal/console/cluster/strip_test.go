package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/cluster"
	"catena/cmd/internal/manage/adminapi"
)

func TestPagesDoNotWaitForAClusterThatHangs(t *testing.T) {
	t.Parallel()
	f := healthyCluster(3, 1)
	f.hang = make(chan struct{})
	defer close(f.hang)
	b := f.open(t, cluster.Pages{})
	require.Contains(t, b.Get("trace").Body, `<div id="strip" hidden>`)
	require.Zero(t, f.calls.Load(), "a page does not ask for the status")

	require.Contains(t, b.Get("strip").Body, "The cluster does not answer. The state of your files is unknown.")
	require.Regexp(t, `(?s)<title>⚠ Live requests.*The cluster does not answer`, b.Get("trace").Body)
	require.Contains(t, b.Get("strip").Body, "does not answer")
	require.EqualValues(t, 1, f.calls.Load(), "polls do not pile up")
}

func TestTheStripHasTheButtonAndEndsWithTheProblem(t *testing.T) {
	f := healthyCluster(3, 1)
	s := &f.status.Stores[0]
	healthy := *s
	s.State, s.Path, s.Next, s.Remedy = "failed", "<b>", "replace it", &adminapi.Remedy{Step: "Replace the disk.", Action: "replace"}
	b := f.open(t, cluster.Pages{})
	require.Regexp(t, `(?s)Disk node1:&lt;b&gt; has failed.*href="replace\?store=`+s.ID, b.Get("strip").Body)

	*s = healthy
	require.NotContains(t, b.Get("cluster").Body+b.Get("strip").Body, "has failed")
}

func TestAnOfflineCopyComesBeforeAFailingWebhook(t *testing.T) {
	f := healthyCluster(3, 1)
	f.status.Events = &adminapi.Events{Targets: []adminapi.Target{{ID: "hook:webhook", TargetState: adminapi.TargetState{Failing: true}}}}
	f.status.Replication = &adminapi.ReplicationOverview{Buckets: []adminapi.ReplicationStatus{
		{Bucket: "data", Target: "https://b.test/data", State: adminapi.ReplicationOffline, Reason: "the differences are being copied"},
	}}
	b := f.open(t, cluster.Pages{})
	require.Regexp(t, "The copy of data .* cannot use its target. There is one more problem", b.Get("strip").Body)
	page := b.Get("replication").Body
	require.Contains(t, page, ">offline<")
	require.NotContains(t, page, "being copied")
}
