package sites

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// asRole returns the variables that name the site's admin credentials as those of a SOURCE or a TARGET.
func (s *site) asRole(role string) []string {
	return []string{"CATENA_" + role + "_ACCESS_KEY=" + s.AccessKey, "CATENA_" + role + "_SECRET_KEY=" + s.SecretKey}
}

func TestARebuiltSourceIsLedBackToItsBucket(t *testing.T) {
	longtest.Skip(t)
	lost, b := newSite(t, "lost"), newSite(t, "b")
	lost.client(lost.admin()).fill()
	want := len(lost.client(lost.admin()).versions("history"))
	add := "replicate add history --to " + b.Endpoint()
	lost.run(add, b.asRole("TARGET")...)
	lost.awaitOutput(": current", "replicate status")
	lost.Kill()

	a := newSite(t, "a")
	atA := a.client(a.admin())
	atA.makeBucket("history", false)
	migrate := "migrate history --from " + b.Endpoint() + " --to " + a.Endpoint()
	a.refuses("promote --bucket history", add, b.asRole("TARGET")...)
	a.refuses("promote --bucket", "replicate copy-back history")
	a.refuses("promote --bucket", migrate, b.asRole("SOURCE")...)
	require.Contains(t, b.run("replicate promote --bucket history"), "catena migrate history")
	a.run(migrate, b.asRole("SOURCE")...)
	require.Len(t, atA.versions("history"), want)
	a.refuses("name one in the URL", add, b.asRole("TARGET")...)
	a.refuses("the bucket itself", "replicate add history --to "+a.Endpoint(), a.asRole("TARGET")...)
	a.run(add+"/history-2", b.asRole("TARGET")...)

	// A replication in the other direction can change the name.
	b.run("replicate add history --to "+a.Endpoint()+"/renamed", a.asRole("TARGET")...)
	b.awaitOutput(": current", "replicate status")
	b.run("replicate remove history")
	a.run("replicate promote --bucket renamed")
	require.Len(t, atA.versions("renamed"), want)
}

func TestNewKeysForATargetKeepItsFilters(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	atA := a.client(a.admin())
	atA.makeBucket("plain", false)
	atA.put("plain", "private", "x")
	add := "replicate add plain --to " + b.Endpoint()
	a.run(add+" --prefix public/", b.asRole("TARGET")...)
	b.replaceAdmin()
	atA.put("plain", "public/key", "x")
	a.awaitOutput("has keys that its target refuses", "status")
	a.awaitOutput("InvalidAccessKeyId", "status")

	require.Contains(t, a.run(add, b.asRole("TARGET")...), "Changed the target's keys")
	a.awaitOutput(" 1 equal, 0 different, 0 failed, 0 pending", "replicate verify plain")
	require.Len(t, b.client(b.admin()).versions("plain"), 1)
	require.Contains(t, a.run(add+" --prefix= --tag=", b.asRole("TARGET")...), `--prefix: "" (was "public/")`)
}

func TestASingleReplicaIsShownAndObeysItsQuota(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	atA, atB := a.client(a.admin()), b.client(b.admin())
	atA.makeBucket("plain", false)
	atB.makeBucket("copy", false)
	b.run("quota set 1MiB --bucket copy")
	a.run("replicate add plain --to "+b.Endpoint()+"/copy", b.asRole("TARGET")...)
	for _, command := range []string{"status", "replicate status", "replicate status copy", "replicate site"} {
		b.awaitOutput(`copy is a read-only copy of "plain"`, command)
	}
	atA.put("plain", "whole", random(2<<20))
	atA.put("plain", "parts", random(6<<20))
	a.awaitOutput("QuotaExceeded", "replicate status plain")
	require.Empty(t, atB.versions("copy"))
	b.run("quota remove --bucket copy")
	a.awaitOutput(" 2 equal", "replicate verify plain")
}

func TestAStandbyGetsWhatExceedsAQuota(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	a.client(a.admin()).fill()
	a.run("quota set 1MiB --bucket plain")
	b.follow(a, "")
	b.requireCopyOf(a)
}
