package standby

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/copying/importer"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/objectd/idle"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/sigv4"
)

const (
	patience = 2 * time.Minute
	// testKeep is the time for which the standbys of the tests keep versions.
	testKeep = time.Second
)

// site is a gateway on tablets in memory. The test runs its rounds and sweeps.
type site struct {
	*Service
	t        *testing.T
	endpoint string
	admin    iam.Key
	s3       *minio.Client
	sender   *sender
	// recoveries stands for the recovery id of the cluster.
	recoveries atomic.Int64
	// feature is the feature level.
	feature atomic.Uint32
	memory  *clustertest.Memory
	// commands counts those of its tablets.
	commands atomic.Int64
	// skew is how far the clock of its tablets is ahead.
	skew atomic.Int64
	// losses has the chains that were given up.
	losses atomic.Pointer[chain.Losses]
	// facts is what its status says about its data.
	facts atomic.Pointer[adminapi.SiteHealth]
}

func newSite(t *testing.T, name string) *site { return newSiteWith(t, name, nil) }

// newSiteWith returns a single server if disks is set.
func newSiteWith(t *testing.T, name string, disks *idle.Tracker) *site {
	s := &site{t: t, admin: iam.Key{ID: "admin-" + name, Secret: "secret-of-site-" + name}}
	first := fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	allowed, secrets := func() bool { return true }, func() [][32]byte { return [][32]byte{{1}} }
	s.feature.Store(chain.NewestFeature)
	s.losses.Store(&chain.Losses{})
	s.facts.Store(&adminapi.SiteHealth{})
	clock := func() time.Time { return time.Now().Add(time.Duration(s.skew.Load())) }
	backend, memory := clustertest.NewBackend(clustertest.Config{Now: clock, Cuts: [][]byte{}}, func(c *cluster.Config) {
		c.Feature, c.Losses = s.feature.Load, func() chain.Losses { return *s.losses.Load() }
		c.Index = countingIndex{c.Index, disks, &s.commands}
		c.Coding = func() chain.Coding {
			return chain.Coding{Code: chain.DefaultCode, Codes: []chain.Code{chain.DefaultCode}}
		}
	})
	s.memory = memory
	directory, err := iam.New(iam.Config{
		Records: backend, MasterKey: [32]byte{1}, ReloadInterval: time.Nanosecond, KeyOptionsAllowed: allowed,
		Root: sigv4.Credential{SecretKey: s.admin.Secret, Principal: sigv4.Principal{AccessKey: s.admin.ID, ID: first, DisplayName: "root"}},
	})
	require.NoError(t, err)
	authorizer, err := access.New(access.Config{Backend: backend, Directory: directory, Region: "us-east-1"})
	require.NoError(t, err)
	records := registry.New(registry.Config{Records: backend, Secrets: secrets, Allowed: allowed})
	engine, err := replicate.New(replicate.Config{
		Backend: backend, Registry: records, Allowed: allowed,
		Tablets: memory.Tablets, DialPeer: Dialer(records), CheckEvery: 100 * time.Millisecond, Disks: disks,
		SuspectedDamage: func(context.Context) []cluster.ObjectName {
			_, names := backend.UnrepairedReads(100)
			return names
		},
		RecoveryID: func() string { return fmt.Sprint(s.recoveries.Load()) },
	})
	require.NoError(t, err)
	s.Service = New(Config{
		Backend: backend, Directory: directory, Authorizer: authorizer, Keyring: memory.Keys, Replications: engine, Secrets: secrets, Allowed: allowed,
		Disks: disks, Feature: s.feature.Load, Health: func(context.Context) adminapi.SiteHealth { return *s.facts.Load() },
		Site: name, FirstAccount: first, Admin: func() iam.Key { return s.admin }, IsLeader: func() bool { return false }, Logger: slog.New(slog.DiscardHandler),
	})
	s.sender = &sender{Service: s.Service}
	api, err := s3api.New(s3api.Config{Backend: backend, Directory: directory, Keys: memory.Keys})
	require.NoError(t, err)
	server, err := edge.New(s.Attach(importer.Attach(importer.Config{Backend: backend, Directory: directory, Authorizer: authorizer}, api.Attach(edge.Config{}))))
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.endpoint = "http://" + ln.Addr().String()
	s.s3, err = minio.New(ln.Addr().String(), &minio.Options{Creds: credentials.NewStaticV4(s.admin.ID, s.admin.Secret, ""), Region: "us-east-1"})
	require.NoError(t, err)

	var running sync.WaitGroup
	running.Go(func() { directory.Run(t.Context()) })
	running.Go(func() { engine.Run(t.Context()) })
	running.Go(func() { s.Run(t.Context()) })
	running.Go(func() { _ = server.Serve(ln) }) // clients notice a failure
	t.Cleanup(func() {
		s.sender.disconnect()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		server.Shutdown(ctx)
		running.Wait()
	})
	return s
}

// newPair returns a source with the bucket "data" and its complete standby.
func newPair(t *testing.T, keys ...string) (a, b *site) {
	t.Parallel()
	a, b = newSite(t, "a"), newSite(t, "b")
	a.fill("data", keys...)
	b.follow(a)
	b.awaitCopy(a)
	return a, b
}

func (s *site) status() adminapi.Site {
	site, err := s.Status(s.t.Context())
	require.NoError(s.t, err)
	return site
}

func (s *site) accept(source adminapi.SiteIdentity, takeOver bool) (adminapi.StandbyKeys, error) {
	return s.Accept(s.t.Context(), adminapi.AcceptSource{Source: source, KeepSeconds: int64(testKeep / time.Second), TakeOver: takeOver})
}

func (s *site) follow(source *site) adminapi.StandbyKeys {
	s.t.Helper()
	keys, err := s.accept(source.status().Identity, false)
	require.NoError(s.t, err)
	require.NoError(s.t, source.Pair(s.t.Context(), adminapi.Pairing{Endpoint: s.endpoint, Keys: keys}))
	return keys
}

// followAgain pairs a standby with a source that has forgotten it.
func (s *site) followAgain(source *site) {
	s.t.Helper()
	keys, err := s.accept(source.status().Identity, true)
	require.NoError(s.t, err)
	require.NoError(s.t, source.Pair(s.t.Context(), adminapi.Pairing{Endpoint: s.endpoint, Keys: keys}))
}

func (s *site) replaceAdmin() { s.admin = iam.Key{ID: s.admin.ID + "x", Secret: s.admin.Secret + "x"} }

// goBack makes the site the standby of the promoted one.
func (s *site) goBack(source *site) adminapi.StandbyKeys {
	s.t.Helper()
	s.replaceAdmin()
	keys := s.follow(source)
	s.awaitCopy(source)
	return keys
}

// sendUntil runs rounds until a condition holds.
func (s *site) sendUntil(holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		s.sender.step(s.t.Context())
		if holds() {
			return
		}
		require.True(s.t, time.Now().Before(end), "%+v", s.status().Source)
	}
}

// awaitCopy waits until the standby has all that was written so far.
func (s *site) awaitCopy(source *site) {
	s.t.Helper()
	began := time.Now()
	source.sendUntil(func() bool { return s.status().Standby.CompleteUpTo.After(began) })
}

func (s *site) promote(q adminapi.PromoteRequest) *adminapi.StandbyStatus {
	s.t.Helper()
	for {
		p, err := s.Promote(s.t.Context(), q)
		require.NoError(s.t, err)
		if p.IsDone {
			return p.Standby
		}
	}
}

func (s *site) fill(bucket string, keys ...string) {
	s.t.Helper()
	require.NoError(s.t, s.s3.MakeBucket(s.t.Context(), bucket, minio.MakeBucketOptions{}))
	for _, key := range keys {
		s.put(bucket, key)
	}
}

func (s *site) put(bucket, key string) {
	s.t.Helper()
	_, err := s.s3.PutObject(s.t.Context(), bucket, key, strings.NewReader(key), int64(len(key)), minio.PutObjectOptions{})
	require.NoError(s.t, err)
}

func (s *site) remove(bucket, key string) {
	s.t.Helper()
	require.NoError(s.t, s.s3.RemoveObject(s.t.Context(), bucket, key, minio.RemoveObjectOptions{}))
}

func (s *site) keys(bucket string) (keys []string) {
	s.t.Helper()
	page, err := s.cfg.Backend.ListVersions(s.t.Context(), objects.ListVersions{Bucket: bucket, Max: 100})
	require.NoError(s.t, err)
	for _, v := range page.Versions {
		keys = append(keys, v.Key)
	}
	return keys
}

// addUser returns the key of a new user of the first account, who may replicate.
func (s *site) addUser(name string) (key iam.Key) {
	user := iam.NewEntity(iam.KindUser, iam.AccountID(s.cfg.FirstAccount), "/", name, now())
	user.Inline = map[string]string{"replicate": pairingPolicy}
	require.NoError(s.t, s.cfg.Directory.Update(s.t.Context(), nil, func(tx *iam.Tx) (err error) {
		key, err = tx.CreateKey(user.Clone(), now())
		return err
	}))
	return key
}

// onlyCopies returns the keys and the deleted buckets that are listed as such after their time is over.
func (s *site) onlyCopies() (names []string) {
	s.t.Helper()
	time.Sleep(testKeep)
	in, err := inboundRecord.read(s.t.Context(), s.records)
	require.NoError(s.t, err)
	require.NoError(s.t, s.sweep(s.t.Context(), in))
	for q := (adminapi.KeptRequest{Action: adminapi.ListKept, OnlyCopies: true}); ; {
		page, err := s.Kept(s.t.Context(), q)
		require.NoError(s.t, err)
		for _, v := range page.Versions {
			names = append(names, v.Bucket+"/"+v.Key)
		}
		for _, b := range page.Buckets {
			name, _, _ := strings.Cut(b.Name, hiddenMark)
			names = append(names, name)
		}
		q.After = page.Next
		if q.After.Bucket == "" {
			return names
		}
	}
}
