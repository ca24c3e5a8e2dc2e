package sites

import (
	"cmp"
	"context"
	"flag"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/copies"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

var (
	seedFlag   = flag.Uint64("seed", 0, "seed of the random histories; 0 chooses one")
	passesFlag = flag.Int("passes", 1, "how often a random history has each fault")
)

func TestARandomHistoryReachesAStandby(t *testing.T) { runWithStandby(t, 1) }

func TestARandomHistoryOfThreeHostsReachesAStandby(t *testing.T) { runWithStandby(t, 3) }

func runWithStandby(t *testing.T, hosts int) {
	x := newTrial(t, copies.Site, hosts)
	a, b := x.hosts[0], x.addCatena()
	x.copy = gatewayAt(b.S3, a.admin())
	a.run("kms create named")
	x.run("named", func() { b.follow(a, "--to "+x.link.URL) })

	b.run("replicate promote")
	x.requireEqual()
	b.run("fsck")
}

func TestARandomHistoryReachesSingleReplicas(t *testing.T) {
	x := newTrial(t, copies.Versions, 1)
	b := x.addCatena()
	x.copy = gatewayAt(b.S3, b.admin())
	x.run("", x.addRules)
	b.run("fsck")
}

func TestARandomHistoryReachesMinIO(t *testing.T) {
	if _, err := exec.LookPath("minio"); err != nil {
		t.Skip("minio is not installed")
	}
	x := newTrial(t, copies.Current, 1)
	disk := newDisk(t)
	m := newMinIO(t, disk.Mount)
	x.target = machine{process: m, disk: disk}
	x.link = newLink(t, m.address)
	x.copy = gatewayAt(m.address, m.keys)
	x.run("", x.addRules)
}

// trial is a random history at a source, with faults of both sides and of their link. No command helps the copy.
type trial struct {
	t     *testing.T
	rng   *rand.Rand
	scope copies.Scope

	hosts   []*site
	sources []machine
	target  machine
	// catena is the target, unless that is another store.
	catena *site
	link   *link
	// copy reads the target without the link.
	copy load.Gateway
	// admins has a client for each Catena of both sides.
	admins []adminapi.Client

	history *copies.History
	// wantsRereading makes the next audit read everything.
	wantsRereading atomic.Bool
}

func newTrial(t *testing.T, scope copies.Scope, hosts int) *trial {
	longtest.Skip(t)
	seed := cmp.Or(*seedFlag, rand.Uint64N(1e6)+1)
	t.Logf("-seed %d", seed)
	x := &trial{t: t, rng: rand.New(rand.NewPCG(seed, 0)), scope: scope}
	x.hosts, x.sources = newHosts(t, "a", hosts)
	for _, host := range x.hosts {
		x.admins = append(x.admins, host.AdminClient())
	}
	return x
}

func (x *trial) addCatena() *site {
	hosts, machines := newHosts(x.t, "b", 1)
	x.catena, x.target = hosts[0], machines[0]
	x.link = newLink(x.t, x.catena.S3)
	x.admins = append(x.admins, x.catena.AdminClient())
	return x.catena
}

func (x *trial) addRules() {
	for _, bucket := range copies.LastingBuckets() {
		x.hosts[0].run("replicate add --deletes "+bucket+" --to "+x.link.URL, "CATENA_TARGET_ACCESS_KEY="+x.copy.AccessKey, "CATENA_TARGET_SECRET_KEY="+x.copy.SecretKey)
	}
}

func (x *trial) await(what string, check func(context.Context) error) {
	x.t.Helper()
	require.NoError(x.t, harness.Poll(x.t.Context(), what, patience, check))
}

// run calls connect once the source has data.
func (x *trial) run(kmsKey string, connect func()) {
	t := x.t
	cfg := copies.Config{Seed: x.rng.Uint64(), Scope: x.scope, KMSKey: kmsKey}
	for _, host := range x.hosts {
		cfg.Gateways = append(cfg.Gateways, gatewayAt(host.S3, host.admin()))
	}
	var err error
	x.history, err = copies.Start(t.Context(), cfg)
	require.NoError(t, err)
	x.awaitWrites("put", "delete version")
	connect()
	tablets := map[*site]int{x.hosts[0]: x.hosts[0].status().Tablets}
	if x.catena != nil {
		tablets[x.catena] = x.catena.status().Tablets
	}
	stopAudits := x.startAudits()
	defer x.judge(stopAudits)

	for range *passesFlag {
		x.injectEachFault()
	}
	for s, before := range tablets {
		s.awaitSplit(before)
	}
	x.awaitWrites("encrypted put", "upload", "delete", "tag", "untag", "hold", "retention", "versioning", "setting")
	if x.scope == copies.Site {
		x.awaitWrites("acl", "delete bucket", "delete setting", "CreateAccessKey", "AttachUserPolicy", "DetachUserPolicy", "AddUserToGroup")
	}
	require.NoError(t, x.history.Stop())
	x.awaitClaim()
	x.requireEqual()
}

// judge also runs after a failure, which a false claim or a failed writer may explain.
func (x *trial) judge(stopAudits func()) {
	stopAudits()
	assert.NoError(x.t, x.history.Stop())
	checked, err := x.history.Judge()
	assert.NoError(x.t, err)
	assert.NotZero(x.t, checked)
	x.t.Logf("%d checks of claims, %d requests failed by the link, %d by a full target; writes: %v", checked, x.link.harmed.Load(), x.link.full.Load(), x.history.Acked())
}

func (x *trial) injectEachFault() {
	faults := x.faults()
	for _, i := range x.rng.Perm(len(faults)) {
		x.t.Log(time.Now().Format(time.StampMilli), faults[i].name)
		faults[i].inject()
		x.wantsRereading.Store(true)
		if x.rng.IntN(3) == 0 { // the next fault hits the recovery from this one
			x.pause()
		} else {
			x.awaitClaim()
		}
	}
}

func (x *trial) awaitWrites(kinds ...string) {
	for _, kind := range kinds {
		x.await("the history has the write "+kind, func(context.Context) error {
			acked := x.history.Acked()
			return expect(acked[kind] > 0, acked)
		})
	}
}

func (x *trial) requireEqual() {
	a := x.hosts[0]
	source := copies.Reader{Gateway: gatewayAt(a.S3, a.admin()), Scope: x.scope}
	count, err := copies.Compare(x.t.Context(), source, copies.Reader{Gateway: x.copy, Scope: x.scope})
	require.NoError(x.t, err)
	x.t.Logf("%d facts are equal", count)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// claim returns the latest times that any server claims now. One that is down claims nothing.
func (x *trial) claim(ctx context.Context) copies.Claim {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c := copies.Claim{Buckets: map[string]time.Time{}}
	for _, admin := range slices.Backward(x.admins) {
		site, _ := adminapi.OpSite.Call(ctx, admin, adminapi.SiteRequest{})
		if site.Source != nil {
			c.Site = latest(c.Site, site.Source.CompleteUpTo)
		}
		if site.Standby != nil {
			c.Site = latest(c.Site, site.Standby.CompleteUpTo, site.Standby.WasCompleteUpTo)
		}
		reports, _ := adminapi.OpReplications.Call(ctx, admin, adminapi.ReplicationsRequest{})
		for _, r := range reports.Replications {
			c.Buckets[r.Bucket] = latest(c.Buckets[r.Bucket], r.CompleteUpTo)
		}
	}
	return c
}

// awaitClaim waits until the copy is said to have all that was written before the call.
func (x *trial) awaitClaim() {
	began := time.Now()
	err := harness.Poll(x.t.Context(), "the copy is complete", patience, func(ctx context.Context) error {
		c := x.claim(ctx)
		if x.scope == copies.Site {
			return expect(c.Site.After(began), c)
		}
		isBehind := func(bucket string) bool { return !c.Buckets[bucket].After(began) }
		return expect(!slices.ContainsFunc(copies.LastingBuckets(), isBehind), c)
	})
	if err != nil {
		x.t.Log(x.hosts[0].try("replicate site"))
		for _, bucket := range copies.LastingBuckets() {
			x.t.Log(x.hosts[0].try("replicate status " + bucket))
		}
		x.t.Fatal(err)
	}
	x.t.Logf("  complete after %.1f s", time.Since(began).Seconds())
}

func (x *trial) startAudits() (stop func()) {
	ctx, cancel := context.WithCancel(x.t.Context())
	var auditor sync.WaitGroup
	auditor.Go(func() {
		for retry.Pause(ctx, 200*time.Millisecond) {
			rereads := x.wantsRereading.Swap(false)
			err := x.history.Audit(ctx, x.copy, x.claim(ctx), rereads)
			if err != nil && rereads { // the target is down, or has just removed a version
				x.wantsRereading.Store(true)
			}
		}
	})
	return func() {
		cancel()
		auditor.Wait()
	}
}
