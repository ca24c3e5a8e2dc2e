package sites

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

// quietAfter is the time after the last work from which no disk may be accessed.
const quietAfter = 2 * time.Minute

// idleSite is a server with a file system for each of its disks.
type idleSite struct {
	*site
	disks   []*loopfs.FS
	console *consoletest.Browser
}

// newIdleSite alternates between XFS and ext4.
func newIdleSite(t *testing.T, name string, disks int) *idleSite {
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	s, root := &idleSite{}, t.TempDir()
	o := harness.Options{StateDir: filepath.Join(root, "state")}
	for i := range disks {
		create := []func(context.Context, string, string, int64) (*loopfs.FS, error){loopfs.NewXFS, loopfs.New}[i%2]
		disk, err := create(t.Context(), root, fmt.Sprint("disk", i), 2<<30)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, disk.Unmount(context.Background())) })
		_, err = harness.Output(exec.Command("mount", "-o", "remount,noatime", disk.Mount)) // as the manual says
		require.NoError(t, err)
		s.disks, o.Dirs = append(s.disks, disk), append(o.Dirs, filepath.Join(disk.Mount, "data"))
	}
	s.site = launchSite(t, name, o)
	s.awaitReady()
	s.console = consoletest.NewBrowser(t, "http://"+s.Admin+"/")
	require.Equal(t, "buckets", s.console.SignIn(consoletest.Key{Access: s.AccessKey, Secret: s.SecretKey}).URL)
	return s
}

func (s *idleSite) accesses() (counts []int64) {
	for _, disk := range s.disks {
		n, err := disk.Sectors()
		require.NoError(s.t, err)
		counts = append(counts, n)
	}
	return counts
}

// checkpointExt4 writes back the metadata that is in the journals. Even without a server, ext4 may do that minutes after a change.
func (s *idleSite) checkpointExt4() {
	for i := 1; i < len(s.disks); i += 2 {
		require.NoError(s.t, errors.Join(s.disks[i].Freeze(s.t.Context()), s.disks[i].Thaw(s.t.Context())))
	}
}

// ask does all that monitors do, and returns the status.
func (s *idleSite) ask() adminapi.Status {
	for _, command := range []string{"status --verbose", "replicate status", "replicate site", "events list", "quota list"} {
		s.run(command)
	}
	s.probe()
	for _, page := range []string{"cluster", "report", "strip", "graphs", "targets", "replication"} {
		require.Equal(s.t, http.StatusOK, s.console.Get(page).Status, page)
	}
	_, err := s.client(s.admin()).ListBuckets(s.t.Context())
	require.NoError(s.t, err)
	return s.status()
}

func (s *idleSite) probe() {
	urls := []string{"http://" + s.Admin + "/metrics", "http://" + s.Admin + "/readyz", "http://" + s.Admin + "/healthz"}
	for _, check := range []string{"live", "ready", "read", "write"} {
		urls = append(urls, s.Endpoint()+"/_health/"+check)
	}
	for _, url := range urls {
		res, err := http.Get(url)
		require.NoError(s.t, err)
		require.NoError(s.t, res.Body.Close())
		require.Equal(s.t, http.StatusOK, res.StatusCode, url)
	}
}

// spinUp makes the disks respond only after 30 s, and sends all kinds of requests at once meanwhile.
func (s *idleSite) spinUp(large string) {
	t, c := s.t, s.client(s.admin())
	for _, disk := range s.disks {
		require.NoError(t, disk.Freeze(t.Context()))
		time.AfterFunc(30*time.Second, func() { _ = disk.Thaw(context.Background()) }) // the requests fail otherwise
	}
	var got string
	errs := make([]error, 4)
	var requests sync.WaitGroup
	requests.Go(func() { got, errs[0] = c.tryGet("data", "large", "") })
	requests.Go(func() { errs[1] = c.tryPut("data", "woken", "small") })
	requests.Go(func() { errs[2] = c.tryPut("data", "parts", large) })
	requests.Go(func() { errs[3] = (<-c.ListObjects(t.Context(), "data", minio.ListObjectsOptions{})).Err })
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(3 * time.Second) {
		s.probe()
		s.run("status")
	}
	requests.Wait()
	require.Equal(t, make([]error, len(errs)), errs)
	require.True(t, got == large)
}

// A source with a witness, a standby, a replica, a target of events, a lifecycle rule and a quota.
func TestIdleSitesLeaveTheirDisksAlone(t *testing.T) {
	longtest.Skip(t)
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < 15*time.Minute {
		time.Sleep(left + time.Minute) // for the daily check
	}
	a, b, c := newIdleSite(t, "a", 4), newIdleSite(t, "b", 2), newIdleSite(t, "c", 1)
	sites, atA, large := []*idleSite{a, b, c}, a.client(a.admin()), random(6<<20)
	events := httptest.NewServer(&hook{})
	defer events.Close()
	atA.makeBucket("data", true)
	rule := lifecycle.Rule{ID: "old", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 300}}
	require.NoError(t, atA.SetBucketLifecycle(t.Context(), "data", &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}}))
	a.run("quota set 1GiB --bucket data")
	a.run("events add hook " + events.URL)
	a.run("events subscribe data hook")
	a.run("replicate add data --to "+c.Endpoint()+"/copy", c.asRole("TARGET")...)
	b.follow(a.site, "")
	require.Contains(t, a.run("status --verbose"), "  witness ")
	time.Sleep(70 * time.Second) // for the first pass of expiry, and the first comparisons
	atA.put("data", "large", large)
	for i := range 20 {
		atA.put("data", fmt.Sprint("small", i), random(3000))
	}
	b.awaitCopy()

	askFor := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Second) {
			for _, s := range sites {
				s.ask()
			}
			t.Log(time.Now().Format(time.TimeOnly), a.accesses(), b.accesses(), c.accesses())
		}
	}
	askFor(quietAfter)
	for _, s := range sites {
		s.checkpointExt4()
	}
	before := [][]int64{a.accesses(), b.accesses(), c.accesses()}
	askFor(3 * time.Minute)
	require.Equal(t, before, [][]int64{a.accesses(), b.accesses(), c.accesses()})
	b.awaitCopy() // the claim is current all the same
	rested := a.ask()
	require.NotZero(t, rested.RestingSince)

	a.spinUp(large)
	b.requireCopyOf(a.site)
	woken := a.ask()
	require.Zero(t, woken.RestingSince)
	require.Equal(t, rested.MapVersion, woken.MapVersion)
	for line := range strings.Lines(a.log.String()) {
		require.NotRegexp(t, `"level":"(WARN|ERROR)".*(disk|store|voter)`, line)
	}
}
