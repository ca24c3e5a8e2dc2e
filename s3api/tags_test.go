package s3api

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/s3xml"
)

func TestHeaderTags(t *testing.T) {
	tags, err := parseTagHeader(request("x-amz-tagging", "foo=a+b%2B%C3%BC=&&bar"))
	require.NoError(t, err)
	require.Equal(t, []objects.Tag{{Key: "bar"}, {Key: "foo", Value: "a b+ü="}}, tags)

	wide := url.QueryEscape("𠀀") // a letter of two UTF-16 code units
	for _, text := range []string{"a&b&c&d&e&f&g&h&i&j", strings.Repeat("k", 128) + "=" + strings.Repeat(wide, 128), "_.:/-@=_.:/-@"} {
		_, err := parseTagHeader(request("x-amz-tagging", text))
		require.NoError(t, err, text)
	}
	for code, texts := range map[s3err.Code][]string{
		s3err.InvalidArgument: {"a=1&a=2", "a=%zz", "%"},
		s3err.InvalidTag: {"a&b&c&d&e&f&g&h&i&j&k", "=v", "aws:k=v", "k=a,b", "k*", "k=%0A", "k=%FF",
			strings.Repeat("k", 129), "k=v" + strings.Repeat(wide, 128)},
	} {
		for _, text := range texts {
			_, err := parseTagHeader(request("x-amz-tagging", text))
			require.True(t, s3err.Is(err, code), "%s: %v", text, err)
		}
	}
}

// overtaken is a Backend in which another request runs just before the first PutSetting.
type overtaken struct {
	objects.Backend
	other func()
}

func (b *overtaken) PutSetting(ctx context.Context, r objects.PutSetting) error {
	if other := b.other; other != nil {
		b.other = nil
		other()
	}
	return b.Backend.PutSetting(ctx, r)
}

// withBucket returns an API that has the bucket of request.
func withBucket(t *testing.T, cfg Config) *API {
	_, err := cfg.Backend.CreateBucket(t.Context(), objects.Bucket{Name: "b"})
	require.NoError(t, err)
	cfg.Directory = &iam.Directory{}
	a, err := New(cfg)
	require.NoError(t, err)
	return a
}

func TestEditBucketTags(t *testing.T) {
	backend := &overtaken{Backend: model.New(model.Config{})}
	a, ctx := withBucket(t, Config{Backend: backend}), t.Context()
	require.NoError(t, a.bucketTags.edit(ctx, "b", nil, []s3xml.Tag{{Key: "gone"}, {Key: "k", Value: "old"}}))
	backend.other = func() { require.NoError(t, a.bucketTags.edit(ctx, "b", nil, []s3xml.Tag{{Key: "other"}})) }
	require.NoError(t, a.bucketTags.edit(ctx, "b", []string{"gone"}, []s3xml.Tag{{Key: "k", Value: "a=b +"}}))

	var more []s3xml.Tag
	for i := range maxBucketTags - 1 {
		more = append(more, s3xml.Tag{Key: fmt.Sprint(i)})
	}
	require.True(t, s3err.Is(a.bucketTags.edit(ctx, "b", nil, more), s3err.InvalidTag), "existing tags count toward the limit")
	tags, _, err := a.bucketTags.load(ctx, "b")
	require.NoError(t, err)
	require.Equal(t, []s3xml.Tag{{Key: "k", Value: "a=b +"}, {Key: "other"}}, tags)
}
