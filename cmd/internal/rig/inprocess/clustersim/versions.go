package clustersim

import (
	"context"
	"time"

	"catena/chain/lifecycle"
	"catena/cmd/internal/rig/versions"
	"catena/s3api/objects"
)

// versionStore implements versions.Store with the Backend of a process.
type versionStore struct{ p *Process }

func (s versionStore) CreateBucket(ctx context.Context, bucket string, withLock bool) error {
	_, err := s.p.Backend.CreateBucket(ctx, objects.Bucket{
		Name: bucket, Owner: "clustersim", Created: time.Now(), Versioning: objects.VersioningEnabled, Lock: objects.BucketLock{Enabled: withLock},
	})
	if objects.KindOf(err) == objects.KindBucketExists {
		err = nil
	}
	return s.p.result(err)
}

func (s versionStore) DeleteBucket(ctx context.Context, bucket string) error {
	return s.p.result(s.p.Backend.DeleteBucket(ctx, bucket))
}

func (s versionStore) SetVersioning(ctx context.Context, bucket string, v objects.Versioning) error {
	return s.p.result(s.p.Backend.SetVersioning(ctx, bucket, v))
}

func (s versionStore) ExpireNoncurrent(ctx context.Context, bucket string) error {
	rules := &lifecycle.Config{Rules: []lifecycle.Rule{{ID: "noncurrent", Enabled: true, NoncurrentDays: 1}}}
	return s.p.result(s.p.Backend.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: lifecycle.SettingName, Value: lifecycle.Encode(rules)}))
}

func (s versionStore) Usage(ctx context.Context, bucket string) (objects.Usage, error) {
	u, err := s.p.Backend.Usage(ctx, bucket)
	return u, s.p.readResult(ctx, err)
}

func (s versionStore) Put(ctx context.Context, bucket, key string, body []byte, l objects.Lock) (string, error) {
	info, err := s.p.Backend.Put(ctx, objects.Put{Bucket: bucket, Key: key, Meta: objects.Meta{Lock: l}}, newBody(body))
	return info.VersionID, s.p.result(err)
}

func (s versionStore) Delete(ctx context.Context, d objects.Delete) (string, error) {
	deleted, err := s.p.Backend.Delete(ctx, d)
	return deleted.VersionID, s.p.result(err)
}

func (s versionStore) Update(ctx context.Context, u objects.Update) error {
	_, err := s.p.Backend.Update(ctx, u)
	return s.p.result(err)
}

func (s versionStore) Get(ctx context.Context, bucket, key, id string) (versions.Object, error) {
	info, body, err := getVersion(ctx, s.p.Backend, bucket, key, id)
	return versions.Object{ID: info.VersionID, Body: body, Lock: info.Meta.Lock}, s.p.readResult(ctx, err)
}

func (s versionStore) ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error) {
	page, err := s.p.Backend.ListVersions(ctx, l)
	return page, s.p.readResult(ctx, err)
}

// runVersions runs a client of the load against the process, until ctx or the process ends.
func (p *Process) runVersions(ctx context.Context, l *versions.Load) {
	ctx, cancel := p.bound(ctx)
	defer cancel()
	l.Run(ctx, versionStore{p})
}

// listVersions returns all versions in a bucket.
func listVersions(ctx context.Context, from objects.Backend, bucket string) (all []objects.ListedVersion, err error) {
	for ask := (objects.ListVersions{Bucket: bucket, Max: 1000}); ; {
		page, err := from.ListVersions(ctx, ask)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Versions...)
		if ask.AfterKey, ask.AfterVersion = page.NextKey, page.NextVersion; page.NextKey == "" {
			return all, nil
		}
	}
}
