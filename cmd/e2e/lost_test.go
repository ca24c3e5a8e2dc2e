package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"
)

// lossCluster has one copy of everything, spread evenly over two hosts with a store each. So each host has tablets and data chains.
type lossCluster struct {
	t               *testing.T
	master, gateway *clusterNode
	stores          []*clusterNode
	// contents has the objects by bucket and key.
	contents map[[2]string][]byte
}

type lostReport struct {
	adminapi.Lost
	Objects []adminapi.LostObject
}

func newLossCluster(t *testing.T) *lossCluster {
	root := t.TempDir()
	c := &lossCluster{t: t, master: newNode(t, root, "master", "m").start("--tablets", "4", "--data-chains", "4"), contents: map[[2]string][]byte{}}
	join := c.master.invite()
	first := newNode(t, root, "objectd", "h0").start("--join", join)
	for _, host := range []string{"h1", "h2"} {
		c.stores = append(c.stores, newNode(t, root, "objectd", host).start("--join", join))
	}
	c.gateway = newNode(t, root, "s3api", "g").start("--join", join)
	c.console().run("factor 1 --wait 2m --i-accept-data-loss")
	// With a factor of 1, only a drain spreads the chains over hosts. It gives each to the emptier store, so both begin empty.
	c.drain("h1")
	c.drain("h2")
	c.console().run("node drain --cancel h1")
	c.console().run("node drain --cancel h2")
	c.drain("h0")
	first.Kill()
	c.awaitComplete()
	return c
}

// drain returns when a host has no replica, not even a former one from which a chain could be forced.
func (c *lossCluster) drain(host string) {
	c.t.Helper()
	c.console().run("node drain --accept-host-risk " + host)
	c.gateway.await(func(st adminapi.Status) bool {
		return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Host == host && s.Drained && s.Leftover == 0 })
	})
}

// copiesOf returns the copies of an object's row, and of its last piece.
func copiesOf(c console, bucket, key string) (row, last []adminapi.PieceCopy) {
	c.t.Helper()
	out, _ := operate(c.t, c.srv, "object", "--json", bucket, key) // it also fails if a copy is missing
	var o adminapi.Object
	require.NoError(c.t, json.NewDecoder(strings.NewReader(out)).Decode(&o), out)
	return o.Pieces[0].Copies, o.Pieces[len(o.Pieces)-1].Copies
}

func (c *lossCluster) console() console { return console{c.t, c.gateway.Server} }

func (c *lossCluster) sdk() *minio.Client { return clientOf(c.t, c.gateway.Server) }

func (c *lossCluster) lost() (r lostReport) {
	c.t.Helper()
	require.NoError(c.t, json.Unmarshal([]byte(c.console().run("lost --json")), &r))
	return r
}

func (c *lossCluster) awaitComplete() {
	c.t.Helper()
	c.gateway.await(func(st adminapi.Status) bool { return st.Chains > 0 && st.Below == 0 && st.Above == 0 })
}

func (c *lossCluster) put(bucket, key string, size int, o minio.PutObjectOptions) {
	c.t.Helper()
	b := load.Content{Seed: uint64(len(c.contents) + size), Size: int64(size)}.Bytes()
	o.SendContentMd5 = true
	_, err := c.sdk().PutObject(c.t.Context(), bucket, key, bytes.NewReader(b), int64(size), o)
	require.NoError(c.t, err, "%s/%s", bucket, key)
	c.contents[[2]string{bucket, key}] = b
}

// read returns the code of the error, or "" if the object has the right bytes.
func (c *lossCluster) read(name [2]string) string {
	c.t.Helper()
	body, _, _, err := minio.Core{Client: c.sdk()}.GetObject(c.t.Context(), name[0], name[1], minio.GetObjectOptions{})
	if err != nil {
		return codeOrText(err)
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	require.NoError(c.t, err, "%s: a response has begun", name)
	require.True(c.t, bytes.Equal(c.contents[name], got), "%s has other bytes", name)
	return ""
}

// killHost kills the host that has the system tablet, or the other one, and returns it.
func (c *lossCluster) killHost(withSystem bool) *clusterNode {
	c.t.Helper()
	for _, n := range c.stores {
		n.Kill()
		c.gateway.await(func(st adminapi.Status) bool {
			return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Host == n.host && s.State != "live" })
		})
		if slices.ContainsFunc(c.lost().Chains, func(l adminapi.LostChain) bool { return l.System }) == withSystem {
			return n
		}
		n.start()
		c.awaitComplete()
		require.Empty(c.t, c.lost().Chains, "nothing is lost once the host is back")
	}
	require.FailNow(c.t, "the system tablet is not on exactly one host")
	return nil
}

// fill adds buckets until large objects have their row and their chunk on each combination of hosts. The random id of a bucket
// selects its tablet.
func (c *lossCluster) fill(add func(bucket string)) {
	c.t.Helper()
	places := map[[2]string]bool{}
	for i := 0; len(places) < len(c.stores)*len(c.stores); i++ {
		require.Less(c.t, i, 300, "a host lacks a tablet or a data chain: %v", places)
		bucket := fmt.Sprint("bucket", i)
		add(bucket)
		c.put(bucket, "small", 100, minio.PutObjectOptions{})
		c.put(bucket, "large", 200<<10, minio.PutObjectOptions{})
		row, chunk := copiesOf(c.console(), bucket, "large")
		places[[2]string{row[0].Host, chunk[0].Host}] = true
	}
}

// restartAll kills all running processes at once, and starts them again.
func (c *lossCluster) restartAll() {
	running := slices.DeleteFunc(append([]*clusterNode{c.master, c.gateway}, c.stores...), func(n *clusterNode) bool { return n.CheckAlive() != nil })
	for _, n := range running {
		n.Kill()
	}
	for _, n := range running {
		n.launch()
	}
	for _, n := range running {
		require.NoError(c.t, n.WaitReady(c.t.Context()))
	}
	c.awaitComplete()
}

// requireFates checks that each object is served unless `catena lost` names it or its range, and returns the number of each fate.
func (c *lossCluster) requireFates() map[string]int {
	c.t.Helper()
	report, fates := c.lost(), map[string]int{}
	for name := range c.contents {
		hasRange := func(l adminapi.LostChain) bool { return slices.Contains(l.Ranges, adminapi.LostRange{Bucket: name[0]}) }
		isListed := func(o adminapi.LostObject) bool { return o.Bucket == name[0] && o.Key == name[1] }
		exists, err := c.sdk().BucketExists(c.t.Context(), name[0])
		require.NoError(c.t, err)
		want := ""
		switch {
		case !exists:
			want = "NoSuchBucket"
		case slices.ContainsFunc(report.Objects, isListed):
			want = "ObjectDamaged"
		case slices.ContainsFunc(report.GivenUp, hasRange):
			want = "NoSuchKey"
		}
		got := c.read(name)
		for end := time.Now().Add(time.Minute); got == "ServiceUnavailable" && time.Now().Before(end); { // a store may be restarting with a copy
			got = c.read(name)
		}
		require.Equal(c.t, want, got, name)
		fates[got]++
	}
	c.t.Logf("fates: %v", fates)
	return fates
}

func TestAClusterOutlivesTheHostOfItsSystemTablet(t *testing.T) {
	longtest.Skip(t)
	c, ctx := newLossCluster(t), t.Context()
	mode, days, unit := minio.Compliance, uint(30), minio.Days
	c.fill(func(bucket string) {
		require.NoError(t, c.sdk().MakeBucket(ctx, bucket, minio.MakeBucketOptions{ObjectLocking: true}))
		require.NoError(t, c.sdk().SetObjectLockConfig(ctx, bucket, &mode, &days, &unit))
		require.NoError(t, c.sdk().SetBucketPolicy(ctx, bucket,
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::`+bucket+`/*"}]}`))
		c.put(bucket, "encrypted", 100, minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	})
	tenant := c.console().pair("account add tenant")
	require.Equal(t, "no chain is lost\n", c.console().run("lost"))

	gone := c.killHost(true /* withSystem */)
	require.Contains(t, c.gateway.statusText(), "`catena recover`")
	c.console().fails(2, "lost accept", "named keys are lost")
	require.Regexp(t, `\(host `+gone.host+`, .*absent since`, c.console().run("lost"))
	c.console().run("node maintain " + gone.host + " --accept-outage")
	c.console().fails(1, "lost accept --reason fire --i-accept-data-loss", "its host is in maintenance")
	c.console().run("node maintain " + gone.host + " --end")
	require.Empty(t, c.lost().GivenUp)
	c.console().fails(1, "lost accept --reason fire --i-accept-data-loss", "its host may be restarting")
	c.console().run("lost accept --reason fire --i-accept-data-loss --without-waiting")
	c.restartAll()
	require.Contains(t, c.console().run("lost accept --reason fire --i-accept-data-loss"), "no chain is lost")
	require.Contains(t, c.gateway.statusText(), "`catena lost release`")

	fates := c.requireFates()
	require.Positive(t, fates[""])
	require.Positive(t, fates["ObjectDamaged"], "SSE-S3 has lost its key")
	_, err := c.console().client(tenant).ListBuckets(ctx)
	require.Equal(t, "InvalidAccessKeyId", codeOrText(err))
	buckets, err := c.sdk().ListBuckets(ctx)
	require.NoError(t, err)
	for _, b := range buckets {
		policy, err := c.sdk().GetBucketPolicy(ctx, b.Name)
		require.NoError(t, err)
		require.Empty(t, policy)
		_, gotMode, gotDays, _, err := c.sdk().GetObjectLockConfig(ctx, b.Name)
		require.NoError(t, err)
		require.Equal(t, []any{mode, days}, []any{*gotMode, *gotDays})
		c.put(b.Name, "new", 200<<10, minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	}

	gone.start()
	c.awaitComplete()
	require.Equal(t, fates["NoSuchBucket"], c.requireFates()["NoSuchBucket"], "the old tablets stay out")
	_, err = c.console().client(tenant).ListBuckets(ctx)
	require.Equal(t, "InvalidAccessKeyId", codeOrText(err))
	removed := strings.Count(gone.log.String(), "removing replica")

	c.console().fails(1, "lost release", "--i-accept-data-loss")
	c.console().run("lost release --i-accept-data-loss")
	c.gateway.await(func(adminapi.Status) bool { return strings.Count(gone.log.String(), "removing replica") > removed })
	require.NotContains(t, c.gateway.statusText(), "`catena lost release`")
	c.requireFates()
}

func TestAClusterOutlivesItsTabletsAndDataChains(t *testing.T) {
	longtest.Skip(t)
	c, ctx := newLossCluster(t), t.Context()
	c.fill(func(bucket string) { require.NoError(t, c.sdk().MakeBucket(ctx, bucket, minio.MakeBucketOptions{})) })
	gone := c.killHost(false /* withSystem */)
	c.console().run("lost accept --reason fire --i-accept-data-loss --without-waiting")
	c.restartAll()
	require.Contains(t, c.console().run("lost"), ": all keys\n")
	require.ElementsMatch(t, []string{"", "NoSuchKey", "ObjectDamaged"}, slices.Collect(maps.Keys(c.requireFates())))

	// The disk is found. It heals the objects that have rows, and has the rows of all others.
	gone.start()
	c.awaitComplete()
	c.gateway.await(func(adminapi.Status) bool { return len(c.lost().Objects) == 0 })
	c.requireFates()
	stillLost := slices.DeleteFunc(slices.Collect(maps.Keys(c.contents)), func(name [2]string) bool { return c.read(name) == "" })
	require.NotEmpty(t, stillLost, "an old tablet never serves again")
	to := t.TempDir()
	export := []string{"export", "--given-up", "--to", to}
	for _, n := range c.stores {
		n.Kill()
		export = append(export, n.Dirs[0])
	}
	out, err := operate(t, c.gateway.Server, export...)
	require.NoError(t, err, out)
	for _, name := range stillLost {
		got, err := os.ReadFile(filepath.Join(to, name[0], name[1]))
		require.NoError(t, err, out)
		require.True(t, bytes.Equal(c.contents[name], got), name)
	}

	for _, n := range c.stores {
		n.start()
	}
	c.awaitComplete()
	for name := range maps.Clone(c.contents) {
		c.put(name[0], name[1], 100<<10, minio.PutObjectOptions{})
		require.Empty(t, c.read(name))
	}
}
