package standby

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

// rewriter applies the features that rewrite objects or their rows to a pair of sites.
type rewriter struct {
	*rand.Rand
	t               *testing.T
	source, standby *site
	// owner is the key of the buckets' account, at either site.
	owner iam.Key
	// began is a time at which the standby was complete.
	began time.Time
}

var rewrittenBuckets = []string{"data", "locked", "migrated"}

func unpaced(int) error { return nil }

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// write writes objects of random sizes, checksums and encryptions.
func (w *rewriter) write() {
	named, err := encrypt.NewSSEKMS("named", nil)
	require.NoError(w.t, err)
	client, err := minio.New(w.source.s3.EndpointURL().Host, &minio.Options{
		Creds: credentials.NewStaticV4(w.owner.ID, w.owner.Secret, ""), Region: "us-east-1", TrailingHeaders: true,
	})
	require.NoError(w.t, err)
	for i := range 8 {
		o := minio.PutObjectOptions{DisableContentSha256: true, UserMetadata: map[string]string{}, SendContentMd5: true, PartSize: 5 << 20}
		o.ServerSideEncryption = pick(w.Rand, nil, nil, encrypt.NewSSE(), named)
		body := bytes.Repeat([]byte{byte(w.Int())}, pick(w.Rand, 0, 100, 100, 70<<10, 300<<10))
		if i == 0 {
			body = make([]byte, 5<<20+1)
		} else if a := checksum.Algorithm(w.IntN(11)); a.Valid() {
			sum := checksum.NewHasher(a)
			sum.Write(body)
			o.UserMetadata[a.Header()] = sum.Value().Base64()
		}
		_, err := client.PutObject(w.t.Context(), pick(w.Rand, "data", "locked"), fmt.Sprint("k", w.IntN(5)), bytes.NewReader(body), int64(len(body)), o)
		require.NoError(w.t, err)
	}
}

// migrate fills a bucket with versions that have the ids and ETags of another S3 service.
func (w *rewriter) migrate() {
	ctx, s := w.t.Context(), w.source
	run, err := (&imports.Client{Endpoint: s.endpoint, AccessKey: s.admin.ID, SecretKey: s.admin.Secret}).Begin(ctx, "migrated", "elsewhere", time.Time{})
	require.NoError(w.t, err)
	for i, sum := range []checksum.Value{{}, {Algorithm: checksum.SHA256, Type: checksum.Composite, Sum: make([]byte, 32), Parts: 3}} {
		v := imports.Version{Key: fmt.Sprint("k", i), ID: "null", Modified: time.Unix(1e9, 0), Size: int64(len(large)), ETag: "foreign-3", Checksum: sum}
		require.NoError(w.t, run.Put(ctx, v, bytes.NewReader(large)))
	}
	require.NoError(w.t, run.Finish(ctx, nil))
}

// eachVersion calls change for about half of the versions of a site.
func (w *rewriter) eachVersion(s *site, change func(bucket string, it cluster.Row)) {
	for _, bucket := range rewrittenBuckets {
		var rows []cluster.Row
		for it, err := range s.cfg.Backend.VersionRows(w.t.Context(), bucket) {
			require.NoError(w.t, err)
			rows = append(rows, it)
		}
		for _, it := range rows {
			if !it.Row.DeleteMarker && w.IntN(2) == 0 {
				change(bucket, it)
			}
		}
	}
}

func (w *rewriter) encrypt(s *site, e objects.Encryption) {
	w.eachVersion(s, func(bucket string, it cluster.Row) {
		for done := it.Row.Meta.IsEncrypted(); !done; {
			var err error
			done, err = s.cfg.Backend.Encrypt(w.t.Context(), bucket, it.Key, it.Row.VersionID, e, unpaced)
			require.NoError(w.t, err)
		}
	})
}

func (w *rewriter) convert(s *site) {
	ctx, backend := w.t.Context(), s.cfg.Backend
	w.eachVersion(s, func(bucket string, it cluster.Row) {
		_, err := backend.SetStorageClass(ctx, bucket, it.Key, it.Row.VersionID, pick(w.Rand, "STANDARD", tablet.ClassCoded))
		for err == nil {
			_, err = backend.Convert(ctx, bucket, tablet.NamedVersion{Key: it.Key, VersionID: it.Row.VersionID}, unpaced)
		}
		require.ErrorIs(w.t, err, cluster.ErrSuperseded)
	})
}

func (w *rewriter) setAttributes() {
	w.eachVersion(w.source, func(bucket string, it cluster.Row) {
		u := objects.Update{Bucket: bucket, Key: it.Key, Version: it.Row.VersionID, SetTags: true, Bypass: true}
		u.Tags = pick(w.Rand, nil, []objects.Tag{{Key: "z", Value: fmt.Sprint(w.Int())}, {Key: "a"}})
		if bucket == "locked" {
			u.Hold = pick(w.Rand, objects.HoldOn, objects.HoldOff)
			u.Retention = pick(w.Rand, nil, &objects.Retention{}, &objects.Retention{Mode: objects.Governance, Until: time.Now().Add(time.Hour)})
		}
		_, err := w.source.cfg.Backend.Update(w.t.Context(), u)
		require.NoError(w.t, err)
	})
}

// reuse writes versions again from their stored bytes, and deletes keys, as copies, rewinds of a bucket and lifecycle rules do.
func (w *rewriter) reuse() {
	ctx, backend := w.t.Context(), w.source.cfg.Backend
	w.eachVersion(w.source, func(bucket string, it cluster.Row) {
		var err error
		switch choice := w.IntN(3); {
		case choice == 0 && bucket == "locked":
			err = backend.Revive(ctx, objects.Revive{Bucket: bucket, Key: it.Key, Version: it.Row.VersionID})
		case choice == 1:
			_, err = backend.Delete(ctx, objects.Delete{Bucket: bucket, Key: it.Key})
		default:
			q := objects.Copy{SourceBucket: bucket, SourceKey: it.Key, SourceVersion: it.Row.VersionID, Bucket: "locked", Key: "copy"}
			q.Meta.Encryption.Mode = pick(w.Rand, objects.Unencrypted, objects.SSES3, objects.SSEKMS)
			q.Algorithm = checksum.Algorithm(w.IntN(11))
			_, err = backend.Copy(ctx, q)
		}
		require.NoError(w.t, err)
	})
}

// switchSites promotes the standby to an earlier time, restores some of what it keeps, and makes the old site its standby.
func (w *rewriter) switchSites() {
	w.standby.promote(adminapi.PromoteRequest{At: w.began})
	page, err := w.standby.Kept(w.t.Context(), adminapi.KeptRequest{Action: adminapi.ListKept})
	require.NoError(w.t, err)
	for _, v := range page.Versions[:min(3, len(page.Versions))] {
		_, err := w.standby.Kept(w.t.Context(), adminapi.KeptRequest{Action: adminapi.RestoreKept, Bucket: v.Bucket, Key: v.Key, ID: v.ID})
		require.NoError(w.t, err)
	}
	w.source.sendUntil(func() bool { return w.source.status().Source.State == adminapi.SiteRetired })
	w.source.goBack(w.standby)
	w.source, w.standby = w.standby, w.source
}

// rows returns the revisions of a site's versions and kept versions. Each copy that arrives changes them.
func (s *site) rows() (all []string) {
	for _, bucket := range rewrittenBuckets {
		for it, err := range s.cfg.Backend.VersionRows(s.t.Context(), bucket) {
			require.NoError(s.t, err)
			all = append(all, fmt.Sprint(bucket, "/", it.Key, " ", it.Row.KeptID()))
		}
		for it, err := range s.cfg.Backend.KeptRows(s.t.Context(), bucket, "", tablet.KeptID{}) {
			require.NoError(s.t, err)
			all = append(all, fmt.Sprint("kept ", bucket, "/", it.Key, " ", it.Row.KeptID()))
		}
	}
	return all
}

// requireRest checks that the copy becomes complete without failures, and that comparing it then changes nothing.
func (w *rewriter) requireRest(after string) {
	began := time.Now()
	w.source.sendUntil(func() bool {
		require.Nil(w.t, w.source.status().Source.Except, "after %s", after)
		return w.standby.status().Standby.CompleteUpTo.After(began)
	})
	rows := w.standby.rows()
	for _, bucket := range rewrittenBuckets {
		job := w.source.verifyData(bucket)
		require.Empty(w.t, job.Error, "after %s", after)
		require.Empty(w.t, job.Findings, "after %s", after)
	}
	require.Equal(w.t, rows, w.standby.rows(), "after %s", after)
}

func TestCopyingComesToRestAfterEachRewrite(t *testing.T) {
	t.Parallel()
	seeds := uint64(1)
	if longtest.Enabled() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := &rewriter{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, source: newSite(t, "a"), standby: newSite(t, "b")}
			w.run()
		})
	}
}

func (w *rewriter) run() {
	ctx, account := w.t.Context(), iam.AccountID(w.source.cfg.FirstAccount)
	w.owner = w.source.admin
	w.source.fill("data")
	require.NoError(w.t, w.source.s3.MakeBucket(ctx, "locked", minio.MakeBucketOptions{ObjectLocking: true}))
	_, err := w.source.cfg.Keyring.Create(ctx, kms.Key{Account: account, Name: "named"})
	require.NoError(w.t, err)
	w.write()
	w.migrate()
	keys, err := w.standby.Accept(ctx, adminapi.AcceptSource{Source: w.source.status().Identity, KeepSeconds: 3600})
	require.NoError(w.t, err)
	require.NoError(w.t, w.source.Pair(ctx, adminapi.Pairing{Endpoint: w.standby.endpoint, Keys: keys}))
	w.requireRest("the first copy")
	w.began = time.Now()
	named := objects.Encryption{Mode: objects.SSEKMS, KeyName: "named"}
	type step struct {
		name string
		do   func()
	}
	steps := []step{
		{"a named key at the source", func() { w.encrypt(w.source, named) }},
		{"a named key at the standby", func() { w.encrypt(w.standby, named) }},
		{"encryption at the source", func() { w.encrypt(w.source, objects.Encryption{Mode: objects.SSES3}) }},
		{"encryption at the standby", func() { w.encrypt(w.standby, objects.Encryption{Mode: objects.SSES3}) }},
		{"conversions", func() { w.convert(w.source); w.convert(w.standby) }},
		{"a rotation", func() {
			_, err := w.source.cfg.Keyring.Rotate(ctx, kms.Key{Account: account, Name: "named"})
			require.NoError(w.t, err)
		}},
		{"tags and locks", w.setAttributes}, {"copies and deletions", w.reuse}, {"writes", w.write},
	}
	w.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for i, s := range slices.Insert(steps, 3+w.IntN(6), step{"a switch of sites", w.switchSites}) {
		s.do()
		if i%3 == 0 || longtest.Enabled() { // each check waits for the clocks' slack
			w.requireRest(s.name)
		}
	}
}

func TestAPlaintextCopyInTheModeComplianceFailsUntilTheStandbyEncryptsIt(t *testing.T) {
	a, b := newLargePair(t)
	id, before := a.readable("locked")[1][0].(string), b.revisions()
	encrypt := func(s *site) {
		_, err := s.cfg.Backend.Encrypt(t.Context(), "locked", "large", id, objects.Encryption{Mode: objects.SSES3}, unpaced)
		require.NoError(t, err)
	}
	encrypt(a)
	a.sendUntil(func() bool { return a.status().Source.Except != nil })
	require.Contains(t, a.status().Source.Except.Keys[0].Reason, "run `catena kms encrypt` at the target")
	encrypt(b)
	b.awaitCopy(a)
	require.Equal(t, before, b.revisions())
}
