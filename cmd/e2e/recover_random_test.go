package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"
)

var recoverSeeds = flag.Int("recover-seeds", 8, "the number of losses in TestRecoverAfterRandomLosses")

// launch starts the server without waiting until it serves.
func (h *pageHost) launch() {
	h.t.Helper()
	var err error
	h.srv, err = harness.Launch(h.opts)
	require.NoError(h.t, err)
	h.objects.c = clientOf(h.t, h.srv)
}

// shownPlan is the output of `catena recover --json`.
type shownPlan struct {
	Way             recovery.Way
	Losses, Unknown []string
	Heal            adminapi.Heal
}

// awaitWay waits until the running server knows the fate of all chains, and would take one of the ways.
func (h *pageHost) awaitWay(ways ...recovery.Way) (p shownPlan) {
	h.t.Helper()
	require.NoError(h.t, h.srv.Poll(h.t.Context(), "a plan", time.Minute, func(ctx context.Context) error {
		out, _ := h.command(ctx, "catena recover --dry-run --json").Output() // it fails while the way is unknown
		p = shownPlan{}
		if json.Unmarshal(out, &p) != nil || !slices.Contains(ways, p.Way) || len(p.Unknown) > 0 {
			return fmt.Errorf("the plan is %s", out)
		}
		return nil
	}))
	return p
}

// writtenVersion is a version that the server has acknowledged.
type writtenVersion struct {
	bucket, key, id       string
	content               load.Content
	isLatest, isEncrypted bool
	// lackingDisk names the disk that was away at the time, if any.
	lackingDisk string
}

// lossTrial is a server with four disks and the default code, and the ledger of its objects.
type lossTrial struct {
	*pageHost
	rng      *rand.Rand
	versions []*writtenVersion
	// givenUp has the chains of the last report. The system tablet may be among them, because the directories share a disk.
	givenUp []adminapi.LostChain
}

// lossBuckets are several of each kind, because the id of a bucket selects its tablet. Each key of a bucket "suspended" has a small
// null version, and its versioning is suspended before the deletes.
var lossBuckets = []string{"plain1", "plain2", "versioned1", "versioned2", "suspended1", "suspended2", "locked1", "locked2"}

func (x *lossTrial) makeBuckets() {
	ctx, c := x.t.Context(), x.objects.c
	mode, days, unit := minio.Compliance, uint(1), minio.Days
	for _, b := range lossBuckets {
		require.NoError(x.t, c.MakeBucket(ctx, b, minio.MakeBucketOptions{ObjectLocking: strings.HasPrefix(b, "locked")}))
		switch {
		case strings.HasPrefix(b, "locked"):
			require.NoError(x.t, c.SetObjectLockConfig(ctx, b, &mode, &days, &unit))
		case strings.HasPrefix(b, "versioned"):
			require.NoError(x.t, c.EnableVersioning(ctx, b))
		case strings.HasPrefix(b, "suspended"):
			for i := range 3 {
				v := &writtenVersion{bucket: b, key: fmt.Sprint("a key/", i), content: load.Content{Seed: x.rng.Uint64(), Size: 100}}
				x.put(v, minio.PutObjectOptions{})
				v.id = "null"
			}
			require.NoError(x.t, c.EnableVersioning(ctx, b))
		}
	}
}

// putSome writes objects in rows, in copies and in shards, some encrypted and some in parts. It overwrites only versioned keys.
func (x *lossTrial) putSome(n int, lackingDisk string) {
	for range n {
		v := &writtenVersion{bucket: lossBuckets[x.rng.IntN(len(lossBuckets))], lackingDisk: lackingDisk}
		v.key = fmt.Sprint("a key/", len(x.versions))
		if !strings.HasPrefix(v.bucket, "plain") {
			v.key = fmt.Sprint("a key/", x.rng.IntN(3))
		}
		sizes := []int{100, 30 << 10, 100 << 10, 150 << 10, 300 << 10, 300 << 10, 1 << 20, 5 << 20}
		v.content = load.Content{Seed: x.rng.Uint64(), Size: int64(sizes[x.rng.IntN(len(sizes))] + x.rng.IntN(70000))}
		o := minio.PutObjectOptions{SendContentMd5: true, PartSize: 5 << 20}
		if x.rng.IntN(3) == 0 {
			o.ServerSideEncryption, v.isEncrypted = encrypt.NewSSE(), true
		}
		x.put(v, o)
	}
}

func (x *lossTrial) put(v *writtenVersion, o minio.PutObjectOptions) {
	info, err := x.objects.c.PutObject(x.t.Context(), v.bucket, v.key, bytes.NewReader(v.content.Bytes()), v.content.Size, o)
	require.NoError(x.t, err)
	for _, old := range x.versions {
		old.isLatest = old.isLatest && (old.bucket != v.bucket || old.key != v.key)
	}
	v.id, v.isLatest, x.versions = info.VersionID, true, append(x.versions, v)
}

func (x *lossTrial) hasLostSystem() bool {
	return slices.ContainsFunc(x.givenUp, func(c adminapi.LostChain) bool { return c.System })
}

// hasLostTablet reports whether `catena lost` names the tablet of a bucket. Without the system tablet, it cannot know the name.
func (x *lossTrial) hasLostTablet(bucket string) bool {
	hasRange := func(c adminapi.LostChain) bool { return slices.Contains(c.Ranges, adminapi.LostRange{Bucket: bucket}) }
	return x.hasLostSystem() || slices.ContainsFunc(x.givenUp, hasRange)
}

// The fates of a version.
const (
	fateIntact  = "intact"
	fateDamaged = "damaged"
	fateGone    = "gone"
)

// fate reads a version by an id, or as the current one. Other bytes than its own fail the test.
func (x *lossTrial) fate(v *writtenVersion, id string) string {
	body, _, _, err := minio.Core{Client: x.objects.c}.GetObject(x.t.Context(), v.bucket, v.key, minio.GetObjectOptions{VersionID: id})
	switch codeOrText(err) {
	case "ObjectDamaged":
		return fateDamaged
	case "NoSuchKey", "NoSuchVersion", "NoSuchBucket":
		return fateGone
	}
	require.NoError(x.t, err, "%+v", v)
	defer body.Close()
	got, err := io.ReadAll(body)
	require.NoError(x.t, err, "%+v", v)
	require.True(x.t, bytes.Equal(v.content.Bytes(), got), "%+v has other bytes", v)
	return fateIntact
}

// readAll returns the versions by fate, and checks that `catena lost` reports exactly these.
func (x *lossTrial) readAll() map[string][]*writtenVersion {
	var report lostReport
	x.decode("catena lost --json", &report)
	x.givenUp = report.GivenUp
	fates := map[string][]*writtenVersion{}
	for _, v := range x.versions {
		fate := x.fate(v, v.id)
		fates[fate] = append(fates[fate], v)
		isListed := slices.ContainsFunc(report.Objects, func(o adminapi.LostObject) bool {
			return o.Bucket == v.bucket && o.Key == v.key && (v.id == "" || o.Version == v.id)
		})
		require.Equal(x.t, fate == fateDamaged, isListed, "%+v is %s", v, fate)
	}
	x.t.Logf("intact: %d, damaged: %d, gone: %d", len(fates[fateIntact]), len(fates[fateDamaged]), len(fates[fateGone]))
	return fates
}

func (x *lossTrial) decode(line string, v any) {
	x.t.Helper()
	var stderr bytes.Buffer
	cmd := x.command(x.t.Context(), line)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(x.t, err, "%s\n%s%s", line, out, &stderr)
	require.NoError(x.t, json.Unmarshal(out, v))
}

// recover runs the command with some arguments, first without consent. It reports whether that was needed.
func (x *lossTrial) recover(args string) (losesData bool) {
	var plan shownPlan
	x.decode("catena recover --dry-run --json "+args, &plan)
	if len(plan.Losses) == 0 {
		x.run("catena recover --yes " + args)
		return false
	}
	x.refuses("catena recover --yes "+args, "add --i-accept-data-loss")
	x.run("catena recover --yes --i-accept-data-loss " + args)
	return true
}

func pathsIn(folder string, disks []string, separator string) string {
	return folder + strings.Join(disks, separator+folder)
}

// TestRecoverAfterRandomLosses takes two or three of four disks away, and finds one again later. It knows the truth by reading all versions.
func TestRecoverAfterRandomLosses(t *testing.T) {
	longtest.Skip(t)
	for seed := range *recoverSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := &lossTrial{pageHost: preparePageHost(t, 4), rng: rand.New(rand.NewPCG(uint64(seed), 0))}
			x.opts.Args = nil // all settings have their defaults
			x.start()
			disks := []string{"disk1", "disk2", "disk3", "disk4"}
			x.rng.Shuffle(len(disks), func(i, j int) { disks[i], disks[j] = disks[j], disks[i] })
			// Any eight seeds in a row have all combinations.
			keepsWitness, findsStaleDisk, lostCount := seed%2 == 0, seed%8 >= 4, 3
			if seed%8 == 2 || seed%8 == 3 {
				lostCount = 2
			}
			lost, left := disks[:lostCount], disks[lostCount:]
			x.makeBuckets()
			x.putSome(36, "")
			if findsStaleDisk {
				x.lose(lost[0])
				x.start()
				x.putSome(10, lost[0])
				x.lose(lost[1:]...)
			} else {
				x.lose(lost...)
			}

			var losesData bool
			if !keepsWitness {
				require.NoError(t, os.RemoveAll(x.opts.StateDir))
			}
			// The fourth disk has no master, so the witness does not let it start alone.
			if keepsWitness && !slices.Equal(left, []string{"disk4"}) {
				x.launch()
				if x.awaitWay(recovery.Nothing, recovery.RestartChains).Way != recovery.Nothing {
					x.refuses("catena recover --yes --i-accept-data-loss", "add --gone")
					losesData = x.recover("--gone " + pathsIn("/data/", lost, ","))
				}
			} else {
				losesData = x.recover(pathsIn("/data/", left, " "))
				x.start()
			}
			x.run("mount " + pathsIn("/data/", lost, "\nmount ") + "\ncatena status --wait 2m")
			fates := x.readAll()
			require.Equal(t, lostCount > 2, losesData)
			require.Equal(t, losesData, len(fates[fateIntact]) < len(x.versions))
			for _, v := range fates[fateGone] {
				require.True(t, x.hasLostTablet(v.bucket), "%+v is gone without a report", v)
			}
			if !losesData {
				return
			}
			if seed%8 >= 6 { // no disk is found
				x.requireKeysAndDeletion(fates)
				return
			}
			x.requireKeysAndDeletion(x.requireHealing(lost[0], fates))
		})
	}
}

// requireHealing checks that a found disk heals all damaged versions from its time, and changes nothing else. It returns the new fates.
func (x *lossTrial) requireHealing(disk string, before map[string][]*writtenVersion) map[string][]*writtenVersion {
	files := x.digests("/lost")
	var plan shownPlan
	x.decode("catena recover --yes --json --found /lost/"+disk, &plan)
	require.Equal(x.t, files, x.digests("/lost"))
	after := x.readAll()
	require.Equal(x.t, before[fateGone], after[fateGone], "a found disk gives no rows")
	for _, v := range after[fateDamaged] {
		require.True(x.t, v.lackingDisk == disk || v.isEncrypted && x.hasLostSystem(), "%+v is not healed", v)
	}
	require.Equal(x.t, len(after[fateIntact])-len(before[fateIntact]), plan.Heal.Healed)
	require.Len(x.t, after[fateDamaged], plan.Heal.StillLost)
	return after
}

// requireKeysAndDeletion checks --keys and --delete of `catena lost`.
func (x *lossTrial) requireKeysAndDeletion(fates map[string][]*writtenVersion) {
	damaged := fates[fateDamaged]
	for _, bucket := range lossBuckets {
		if !slices.ContainsFunc(damaged, func(v *writtenVersion) bool { return v.bucket == bucket }) {
			continue // it may be gone
		}
		if strings.HasPrefix(bucket, "suspended") {
			require.NoError(x.t, x.objects.c.SuspendVersioning(x.t.Context(), bucket))
		}
		var want []string
		for _, v := range damaged {
			if v.bucket == bucket && v.isLatest {
				want = append(want, v.key+"\n")
			}
		}
		out, err := x.command(x.t.Context(), "catena lost --keys --bucket "+bucket).Output()
		require.NoError(x.t, err)
		require.ElementsMatch(x.t, want, slices.Collect(strings.Lines(string(out))))
	}
	if len(damaged) == 0 {
		return
	}
	x.refuses("catena lost --delete", "nothing was deleted")
	require.Equal(x.t, fates, x.readAll())
	out, err := x.try("catena lost --delete --i-accept-data-loss")
	x.t.Log(out)
	// A delete marker would replace the null version of a suspended bucket.
	isAboveNull := func(v *writtenVersion) bool { return strings.HasPrefix(v.bucket, "suspended") && v.isLatest }
	staying := slices.DeleteFunc(slices.Clone(damaged), func(v *writtenVersion) bool { return !strings.HasPrefix(v.bucket, "locked") && !isAboveNull(v) })
	require.Equal(x.t, len(staying) > 0, err != nil, out)
	after := x.readAll()
	require.ElementsMatch(x.t, staying, after[fateDamaged])
	require.Equal(x.t, fates[fateIntact], after[fateIntact])
	for _, v := range x.versions {
		if v.isLatest && slices.Contains(damaged, v) && !isAboveNull(v) {
			require.Equal(x.t, fateGone, x.fate(v, ""), "no older version takes the place of %+v", v)
		} else if v.isLatest && slices.Contains(fates[fateIntact], v) {
			require.Equal(x.t, fateIntact, x.fate(v, ""))
		}
	}
}

// Three of four hosts are lost. A new host combines the shards of a found disk with those that it reads from the old host.
func TestAFoundDiskHealsAcrossHosts(t *testing.T) {
	longtest.Skip(t)
	hosts := newPageCluster(t, 4)
	x := &lossTrial{pageHost: hosts[3], rng: rand.New(rand.NewPCG(1, 0))}
	x.run("catena coding enable 2+2 --default --min-size 256KiB\ncatena status --wait 2m")
	x.objects.c = clientOf(t, x.srv)
	x.makeBuckets()
	x.putSome(30, "")
	for _, h := range hosts {
		h.kill()
	}
	x.recover("--gone h1,h2,h3 /data/disk1")
	x.start()
	x.pageHost = joinPageHost(t, hosts[3], "h5")
	x.objects.c = clientOf(t, x.srv)
	x.await(func(st adminapi.Status) bool {
		return st.Chains > 0 && !slices.ContainsFunc(st.Trouble, isUnwritableCopy)
	})
	require.NoError(t, os.Rename(hosts[0].path("/data"), x.path("/lost")))
	fates := x.readAll()
	require.True(t, slices.ContainsFunc(fates[fateDamaged], func(v *writtenVersion) bool { return v.content.Size > 1<<20 }))
	// The first bucket is not in the ledger, and its objects would count as healed.
	for o := range x.objects.c.ListObjects(t.Context(), "bucket", minio.ListObjectsOptions{}) {
		require.NoError(t, x.objects.c.RemoveObject(t.Context(), "bucket", o.Key, minio.RemoveObjectOptions{}))
	}
	x.requireHealing("disk1", fates)
}

func isUnwritableCopy(c adminapi.Chain) bool { return c.Unwritable && c.Group == 0 }
