package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/s3err"
)

func FuzzAQueueCallNamesNoBucket(f *testing.F) {
	for _, target := range []string{"/", "/123456789012/q?Action=ReceiveMessage", "/bkt/key?acl", "/%zz", "/?a=%", ""} {
		f.Add("POST", target, "bkt.s3.local")
	}
	f.Fuzz(func(t *testing.T, method, target, host string) {
		r, err := Parse(Input{Method: method, Target: target, Host: host, Domains: []string{"s3.local"}, Queue: true})
		if err != nil {
			require.Equal(t, 4, s3err.From(err).Status/100, "%v", err)
			return
		}
		require.Equal(t, QueueAPI, r.Op)
		require.Empty(t, r.Bucket+r.Key)
	})
}
