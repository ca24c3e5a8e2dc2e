package bucketedit

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/bucketspec"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/cors"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

// racedBackend lets a client's write get ahead of the first one.
type racedBackend struct {
	objects.Backend
	ahead []byte
}

func (b *racedBackend) PutSetting(ctx context.Context, put objects.PutSetting) error {
	if b.ahead != nil {
		if err := b.Backend.PutSetting(ctx, objects.PutSetting{Bucket: put.Bucket, Name: put.Name, Value: b.ahead}); err != nil {
			return err
		}
		b.ahead = nil
	}
	return b.Backend.PutSetting(ctx, put)
}

func TestConcurrentRuleOfAClientSurvives(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	_, err := backend.CreateBucket(t.Context(), objects.Bucket{Name: "site"})
	require.NoError(t, err)
	theirs := cors.Rule{Origins: []string{"https://a.example"}, Methods: []string{"PUT"}}
	e := Editor{Backend: &racedBackend{backend, s3xml.CORS{theirs}.AppendXML(nil)}}
	for _, own := range [][]bucketspec.CORSRule{{{Origins: []string{"*"}, Methods: []string{"GET"}}}, {}} {
		_, err := e.Apply(t.Context(), bucketspec.Spec{Name: "site", CORS: own})
		require.NoError(t, err)
		s, err := backend.Setting(t.Context(), "site", cors.SettingName)
		require.NoError(t, err)
		rules, err := s3xml.DecodeCORS(bytes.NewReader(s.Value))
		require.NoError(t, err)
		require.Len(t, rules, 1+len(own))
		require.Equal(t, theirs, rules[0])
	}
}

func TestASpecCanDeclareEveryStoredSetting(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	_, err := backend.CreateBucket(t.Context(), objects.Bucket{Name: "site"})
	require.NoError(t, err)
	spec := bucketspec.Spec{
		Name:      "site",
		Website:   &bucketspec.Website{Index: "index.html"},
		Lifecycle: []bucketspec.LifecycleRule{{ExpireDays: 7}},
		CORS:      []bucketspec.CORSRule{{Origins: []string{"*"}, Methods: []string{"GET"}}},
	}
	first, err := Editor{Backend: backend}.Apply(t.Context(), spec)
	require.NoError(t, err)
	for _, s := range bucketsetting.All {
		if s.Stored == "" || s == bucketsetting.Tags { // a spec has no tags
			continue
		}
		require.Contains(t, first.Changes, "set the "+s.Name)
		stored, err := backend.Setting(t.Context(), "site", s.Stored)
		require.NoError(t, err)
		require.NotEmpty(t, stored.Value, s.Name)
	}
	second, err := Editor{Backend: backend}.Apply(t.Context(), spec)
	require.NoError(t, err)
	require.Empty(t, second.Changes)
}

func TestPublicAccessBlockIsObeyed(t *testing.T) {
	for _, block := range []s3xml.PublicAccessBlock{{BlockPublicPolicy: true}, {RestrictPublicBuckets: true}} {
		s := access.Settings{Block: &block}
		require.ErrorContains(t, (&edit{spec: bucketspec.Spec{Name: "site", Public: anonymous.Read}}).editPolicy(&s), "public access block")
		require.NoError(t, (&edit{spec: bucketspec.Spec{Name: "site", Public: anonymous.None}}).editPolicy(&s))
	}
}

func TestPublicACLCountsWhileItIsInEffect(t *testing.T) {
	require.Equal(t, anonymous.Custom, PublicLevel("site", access.Settings{ACL: "public-read", Ownership: access.ObjectWriter}))
	require.Equal(t, anonymous.None, PublicLevel("site", access.Settings{ACL: "public-read", Ownership: access.BucketOwnerEnforced}))
}
