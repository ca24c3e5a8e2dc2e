package s3api

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/s3xml"
)

// fixedUsage is a Backend whose buckets all have the same usage.
type fixedUsage struct{ objects.Backend }

func (fixedUsage) Usage(context.Context, string) (objects.Usage, error) {
	return objects.Usage{Bytes: 30, VersionBytes: 4}, nil
}

func TestSOSAPI(t *testing.T) {
	a := withBucket(t, Config{Backend: fixedUsage{model.New(model.Config{})}, Capacity: func(context.Context) (Capacity, error) {
		return Capacity{Total: 1000, Available: 600}, nil
	}})
	for key, want := range map[string]string{
		sosapiSystemKey:   "<ProtocolCapabilities><CapacityInfo>true</CapacityInfo>",
		sosapiCapacityKey: "<CapacityInfo><Capacity>1000</Capacity><Available>600</Available><Used>34</Used></CapacityInfo>",
	} {
		req := request()
		req.Key = key
		require.NoError(t, a.bucketTags.edit(t.Context(), "b", nil, []s3xml.Tag{{Key: sosapiTag, Value: "false"}}))
		_, err := a.getObject(t.Context(), req)
		require.True(t, s3err.Is(err, s3err.NoSuchKey), err)

		require.NoError(t, a.bucketTags.edit(t.Context(), "b", nil, []s3xml.Tag{{Key: sosapiTag, Value: "true"}}))
		got, err := a.getObject(t.Context(), req)
		require.NoError(t, err)
		require.Contains(t, string(got.Body), want)
		head, err := a.headObject(t.Context(), req)
		require.NoError(t, err)
		require.EqualValues(t, len(got.Body), head.Length)
	}
}
