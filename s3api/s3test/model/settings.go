package model

import (
	"context"
	"slices"

	"catena/s3api/objects"
)

// SetVersioning implements objects.Backend.
func (m *Model) SetVersioning(_ context.Context, name string, v objects.Versioning) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := m.bucket(name)
	if err != nil {
		return err
	}
	if b.Lock.Enabled && v != objects.VersioningEnabled {
		return fail(objects.KindBucketState, name, "", "object lock is enabled, so versioning cannot be suspended")
	}
	b.Versioning = v
	return nil
}

// SetBucketLock implements objects.Backend.
func (m *Model) SetBucketLock(_ context.Context, name string, l objects.BucketLock) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := m.bucket(name)
	if err != nil {
		return err
	}
	if b.Versioning != objects.VersioningEnabled {
		return fail(objects.KindBucketState, name, "", "object lock needs versioning to be enabled")
	}
	b.Lock = l
	return nil
}

// Setting implements objects.Backend.
func (m *Model) Setting(_ context.Context, bucket, name string) (objects.Setting, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := m.bucket(bucket)
	if err != nil {
		return objects.Setting{}, err
	}
	s := b.settings[name]
	s.Value, s.Bucket = slices.Clone(s.Value), b.Bucket
	return s, nil
}

// PutSetting implements objects.Backend.
func (m *Model) PutSetting(_ context.Context, r objects.PutSetting) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := m.bucket(r.Bucket)
	switch {
	case err != nil:
		return err
	case r.Compare && b.settings[r.Name].Rev != r.IfRev:
		return fail(objects.KindConflict, r.Bucket, "", "the setting has changed")
	case len(r.Value) == 0:
		delete(b.settings, r.Name)
		return nil
	}
	m.writes++
	b.settings[r.Name] = objects.Setting{Rev: m.writes, Value: slices.Clone(r.Value)}
	return nil
}
