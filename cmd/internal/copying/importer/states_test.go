package importer_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

func TestOthersCanOnlyReadUntilTheFinish(t *testing.T) {
	w := migrating(t, options{})
	w.s3(409, "DELETE /moved", "")
	w.put(version("k", uuid(1), 1))
	writes := []struct {
		status     int
		line, body string
		headers    []string
	}{
		{200, "PUT /moved/new", strings.Repeat("x", 70_000), nil}, {200, "PUT /moved/copy", "", []string{"x-amz-copy-source", "/moved/k"}},
		{200, "POST /moved/k?uploads", "", nil}, {204, "DELETE /moved/k?tagging", "", nil}, {204, "DELETE /moved/k", "", nil},
		{204, "DELETE /moved/k?versionId=" + uuid(1), "", nil}, {200, "POST /moved?delete", "<Delete><Object><Key>k</Key></Object></Delete>", nil},
	}
	for _, c := range writes {
		doc, _ := w.s3(409, c.line, c.body, c.headers...)
		require.Equal(t, "BucketMigrating", element(doc, "Code"))
	}
	require.Zero(t, w.memory.Written())
	w.s3(200, "GET /moved/k", "")
	doc, _ := w.s3(200, "GET /", "")
	require.Contains(t, doc, "2015-03-04T05:06:07")
	w.finish()
	for _, c := range writes {
		w.s3(c.status, c.line, c.body, c.headers...)
	}
}

// otherGateway returns a backend whose changes do not reach the cache of the world's gateway.
func (w *world) otherGateway() *cluster.Cluster {
	other, err := cluster.New(cluster.Config{Index: w.memory, Chunks: w.memory})
	require.NoError(w.t, err)
	return other
}

func (w *world) split(key string) {
	b, err := w.backend.Bucket(w.t.Context(), bucket)
	require.NoError(w.t, err)
	w.memory.Split(chain.OwnerKey(b.ID, key))
}

func TestAnEndedRunChangesNothing(t *testing.T) {
	ctx, v := t.Context(), version("k", uuid(1), 1)
	for name, write := range map[string]func(*world) error{
		"put":        func(w *world) error { return w.tryPut(version("k", uuid(3), 1)) },
		"marker":     func(w *world) error { return w.tryPut(marker("k", uuid(3))) },
		"upload":     func(w *world) error { _, err := w.run.CreateUpload(ctx, v); return err },
		"remove":     func(w *world) error { return w.run.Remove(ctx, "k", v.ID) },
		"reorder":    func(w *world) error { return w.run.MakeNewest(ctx, "k", v.ID) },
		"attributes": func(w *world) error { return w.run.SetAttributes(ctx, locked(1, objects.Compliance)) },
		"progress":   func(w *world) error { return w.run.SaveProgress(ctx, 1) },
		"finish":     func(w *world) error { return w.run.Finish(ctx, 1) },
	} {
		for _, want := range []error{imports.ErrSuperseded, imports.ErrFinished} {
			w := migrating(t, options{})
			w.put(v, marker("k", uuid(2)))
			w.split("b")
			other := w.otherGateway()
			run, err := other.BeginMigration(ctx, cluster.NewMigration{Bucket: bucket, Owner: s3test.OwnerID, Source: source})
			if require.NoError(t, err); want == imports.ErrFinished {
				require.NoError(t, other.FinishMigration(ctx, bucket, run))
			}
			require.ErrorIs(t, write(w), want, name)
			w.requireVersions(marker("k", uuid(2)), v)
		}
	}
}

func (w *world) requireRefused(from string, want error) {
	w.t.Helper()
	require.ErrorIs(w.t, w.Check(w.t.Context(), bucket, from), want)
	_, err := w.Begin(w.t.Context(), bucket, from, longAgo)
	require.ErrorIs(w.t, err, want)
}

func TestABucketMigratesOnceAndFromOneSource(t *testing.T) {
	w, ctx := newWorld(t, options{}), t.Context()
	require.NoError(t, w.Check(ctx, bucket, source))
	w.s3(404, "HEAD /moved", "")
	w.s3(200, "PUT /moved", "")
	w.s3(200, "PUT /moved/k", "")
	w.requireRefused(source, imports.ErrOtherData)
	require.ErrorIs(t, w.Abandon(ctx, bucket), imports.ErrNotMigrating)
	_, _, err := w.List(ctx, bucket, "", imports.Cursor{})
	require.ErrorIs(t, err, imports.ErrNotMigrating)
	w.s3(204, "DELETE /moved/k", "")
	doc, _ := w.s3(200, "POST /moved/k?uploads", "")
	w.requireRefused(source, imports.ErrOtherData)
	w.s3(204, "DELETE /moved/k?uploadId="+element(doc, "UploadId"), "")

	w.begin()
	w.requireRefused("http://other.test", imports.ErrOtherSource)
	for _, end := range []func(){w.begin, w.finish} {
		w.upload(version("k", "null", 1), 1)
		end()
		doc, _ = w.s3(200, "GET /moved?uploads", "")
		require.NotContains(t, doc, "<Upload>")
	}
	w.finish()
	w.requireRefused(source, imports.ErrFinished)
	require.ErrorIs(t, w.tryPut(version("k", "null", 1)), imports.ErrFinished)
	require.ErrorIs(t, w.Abandon(ctx, bucket), imports.ErrFinished)
	all, err := w.Migrations(ctx)
	require.NoError(t, err)
	require.Equal(t, []imports.Migration{{Bucket: bucket, Source: source, State: protocol.Finished, Began: all[0].Began, Finished: all[0].Finished, Progress: []byte(`"done"`)}}, all)
	require.NotZero(t, all[0].Finished)
}

// An object that arrives after the first check must never become part of a copy, which a pass or Abandon would delete.
func TestAWriterThatRacesWithTheStartKeepsItsBucket(t *testing.T) {
	for _, isInterrupted := range []bool{false, true} {
		w, ctx := newWorld(t, options{}), t.Context()
		var isDown atomic.Bool
		w.memory.OnQuery = func(q tablet.Query) error {
			if isDown.Load() {
				return errors.New("down")
			}
			return nil
		}
		w.memory.Fate = func(c tablet.Command) clustertest.Fate {
			if a, ok := c.Action.(*tablet.SetRecord); ok && a.New.Migration.State == tablet.MigrationStarting {
				w.s3(200, "PUT /moved/mine", "")
				isDown.Store(isInterrupted)
			}
			return clustertest.Arrives
		}
		_, err := w.backend.BeginMigration(ctx, cluster.NewMigration{Bucket: bucket, Owner: s3test.OwnerID, Source: source})
		require.Error(t, err)
		isDown.Store(false)
		if isInterrupted {
			w.s3(409, "PUT /moved/more", "")
			require.NoError(t, w.Abandon(ctx, bucket))
		}
		w.s3(200, "GET /moved/mine", "")
		w.s3(200, "PUT /moved/more", "")
	}
}

func TestAbandonDeletesTheCopy(t *testing.T) {
	w, ctx := migrating(t, options{}), t.Context()
	for i := range tablet.MaxPage {
		w.put(marker(fmt.Sprint(i%7), uuid(i)))
	}
	w.put(locked(1, objects.Compliance))
	w.upload(multipart(1), 1)
	w.split("3")
	require.Len(t, w.list(""), tablet.MaxPage+1)
	_, _, err := w.backend.AbandonMigration(ctx, bucket, "", "")
	require.NoError(t, err)
	w.requireRefused(source, imports.ErrAbandoned)
	require.ErrorIs(t, w.run.Finish(ctx, 1), imports.ErrAbandoned)
	for range 2 {
		require.NoError(t, w.Abandon(ctx, bucket))
		w.s3(404, "HEAD /moved", "")
	}
	old := w.run
	w.begin()
	require.ErrorIs(t, old.Remove(ctx, "k", "null"), imports.ErrSuperseded)
	w.put(version("k", "null", 1))
}

func TestMigrationsNeedTheUpgrade(t *testing.T) {
	w := newWorld(t, options{level: chain.FeatureImport - 1})
	require.ErrorContains(t, w.Check(t.Context(), bucket, source), "catena upgrade")
	_, err := w.Begin(t.Context(), bucket, source, longAgo)
	require.ErrorContains(t, err, "catena upgrade")
	w.s3(404, "HEAD /moved", "")
}

func (w *world) iam(form string) string {
	w.t.Helper()
	form += "&UserName=ann"
	req := w.request("POST /", form, "Content-Type", "application/x-www-form-urlencoded", "x-amz-content-sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(form))))
	doc, _ := w.send(200, signer.SignV4WithServiceType(*req, w.AccessKey, w.SecretKey, "", "us-east-1", "iam"))
	return doc
}

func TestOnlyAnExplicitGrantAllowsImports(t *testing.T) {
	w, ctx := newWorld(t, options{}), t.Context()
	allow := func(action string) {
		w.iam("Action=PutUserPolicy&PolicyName=p&PolicyDocument=" +
			url.QueryEscape(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*","Action":"`+action+`"}}`))
	}
	w.iam("Action=CreateUser")
	doc, ann := w.iam("Action=CreateAccessKey"), *w.Client
	ann.AccessKey, ann.SecretKey = element(doc, "AccessKeyId"), element(doc, "SecretAccessKey")
	allow("catena:Migrate")
	var err error
	w.run, err = ann.Begin(ctx, bucket, source, longAgo)
	require.NoError(t, err)
	w.s3(204, "PUT /moved?policy", `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::moved/*"}}`)
	v := version("k", "null", 1)
	w.put(v)
	for _, action := range []string{"*", "s3:*", "catena:*", "catena:ManageCluster"} {
		allow(action)
		require.ErrorContains(t, w.tryPut(version("k", "null", 2)), "catena:Migrate", action)
		require.ErrorContains(t, w.run.Remove(ctx, "k", "null"), "catena:Migrate", action)
	}
	w.requireVersions(v)
}

func TestAQuotaStopsOnlyLaterWriters(t *testing.T) {
	w := migrating(t, options{})
	require.NoError(t, w.directory.Update(t.Context(), nil, func(tx *iam.Tx) error { return tx.SetSpaceQuota(iam.AccountID(s3test.OwnerID), bucket, 50_000) }))
	w.put(version("k", uuid(1), 70_000))
	w.finish()
	doc, _ := w.s3(403, "PUT /moved/more", "x")
	require.Contains(t, doc, "Quota")
}

func TestAnOrdinaryBucketTakesNoImports(t *testing.T) {
	w := newWorld(t, options{})
	w.s3(200, "PUT /moved", "")
	text, err := version("k", "null", 0).MarshalText()
	require.NoError(t, err)
	line := "PUT /moved/k?" + protocol.VersionParam + "=" + string(text)
	w.s3(400, line, "", protocol.RunHeader, "0")
	w.s3(409, line, "", protocol.RunHeader, "1")
	w.s3(409, "POST /moved/k?uploads", "", protocol.RunHeader, "1")
	w.s3(400, "GET /moved/k", "", protocol.RunHeader, "1")
	w.s3(400, "POST "+protocol.CallTarget+"Remove", `{"bucket":"moved","version":"`+string(text)+`"}`, protocol.RunHeader, "0")
	w.send(403, w.request(line, "", protocol.RunHeader, "1"))
	w.send(403, signer.PreSignV4(*w.request(line, "", protocol.RunHeader, "1"), w.AccessKey, w.SecretKey, "", "us-east-1", 600))
	w.s3(200, line, "")
	_, h := w.s3(200, "HEAD /moved/k", "")
	require.NotContains(t, h.Get("Last-Modified"), "2015")
}
