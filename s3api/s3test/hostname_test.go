package s3test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// TestBucketInHostName has the buckets jsc and duck. It addresses jsc by its host name, like SDKs
// do if the endpoint is a host name.
func TestBucketInHostName(t *testing.T) {
	target := Serve(t, Options{Backend: model.New(model.Config{}), Edge: func(c *edge.Config) { c.Domains = []string{"s3.example.com"} }})
	s := newSuite(t, target)
	for _, b := range []string{"jsc", "duck", "dotted.name"} {
		s.ok(t, call{method: "PUT", bucket: b})
	}
	s.put(t, "duck", "x", "of duck")
	through := func(host, method, bucket, key string) call {
		return call{method: method, host: host, bucket: bucket, key: key, body: []byte("of jsc")}
	}

	t.Run("known domain", func(t *testing.T) {
		for _, host := range []string{"jsc.localhost:9000", "jsc.localhost", "JSC.s3.example.com:443"} {
			s.ok(t, through(host, "PUT", "duck", "x"))
			require.Equal(t, "of jsc", s.get(t, "jsc", "duck/x").text(), host)
			s.ok(t, call{method: "DELETE", bucket: "jsc", key: "duck/x"})
		}
		for host, code := range map[string]string{"minio.localhost": "NoSuchBucket", "s3.localhost": "InvalidBucketName"} {
			a := s.send(t, call{method: "GET", host: host, bucket: "duck", key: "x"})
			require.Equal(t, code, a.code)
			require.Contains(t, a.text(), "--domain", "an endpoint below localhost")
		}
		s.ok(t, call{method: "PUT", host: "new.localhost:9000"})
		s.ok(t, call{method: "HEAD", bucket: "new"})
	})
	t.Run("unknown domain", func(t *testing.T) {
		for host, domain := range map[string]string{"jsc.example.com:9000": "example.com", "jsc.minio": "minio", "dotted.name.example.com": "example.com"} {
			for _, c := range []call{through(host, "PUT", "duck", "x"), through(host, "PUT", "newkey", ""), {method: "DELETE", host: host, bucket: "duck", key: "x"},
				{method: "GET", host: host, bucket: "duck", key: "x"}, {method: "GET", host: host}} {
				a := s.fails(t, c, 400, "InvalidRequest")
				require.Contains(t, a.text(), "--domain "+domain+".")
			}
		}
		s.fails(t, call{method: "HEAD", bucket: "newkey"}, 404, "")
	})
	t.Run("endpoint that is a host name", func(t *testing.T) {
		for _, host := range []string{"other.example.com", "jscc.example.com", "s3.example.com", "localhost:9000", "jsc", "duck.1.2.3"} {
			require.Equal(t, "of duck", s.ok(t, call{method: "GET", host: host, bucket: "duck", key: "x"}).text(), host)
		}
		a := s.fails(t, call{method: "PUT", host: "store.example.com", bucket: "store"}, 400, "InvalidRequest")
		require.Contains(t, a.text(), "--domain store.example.com.", "the bucket would lock out all other clients")
		s.ok(t, call{method: "PUT", host: "store.example.com", bucket: "store-2"})
	})
	t.Run("new bucket with the name of an endpoint", func(t *testing.T) {
		get := call{method: "GET", host: "storage.example.com:9000", bucket: "duck", key: "x"}
		s.ok(t, get)
		for _, create := range []call{{method: "PUT", bucket: "storage"}, {method: "PUT", host: "storage.localhost"}} {
			a := s.fails(t, create, 400, "InvalidRequest")
			require.Contains(t, a.text(), "--domain storage.example.com.")
		}
		s.ok(t, get)
		s.fails(t, call{method: "GET", host: "unused.example.com", bucket: "missing", key: "x"}, 404, "NoSuchBucket")
		s.ok(t, call{method: "PUT", bucket: "unused"})
	})
	t.Run("host name that nobody signed", func(t *testing.T) {
		req := s.presignV2(t, call{method: "GET", bucket: "duck", key: "x"}, 600)
		req.Host = "stranger.example.com"
		require.Equal(t, 200, s.do(t, req).status)
		s.ok(t, call{method: "PUT", bucket: "stranger"})

		// Regression: a client with such a URL could find out which buckets exist.
		answer := func(host string) string {
			req := s.presignV2(t, call{method: "GET", bucket: "duck", key: "x"}, 600)
			req.Host = host
			a := s.do(t, req)
			return fmt.Sprint(a.status, " ", a.text())
		}
		require.Equal(t, "200 of duck", answer("none.example.com"))
		require.Equal(t, "200 of duck", answer("jsc.example.com"))
	})
	t.Run("bucket below an unknown domain that does not exist", func(t *testing.T) {
		for _, c := range []call{{method: "PUT"}, {method: "DELETE"}, {method: "POST", query: "delete"}, {method: "GET", query: "list-type=2"}} {
			c.host = "new2.example.com"
			a := s.send(t, c)
			require.Contains(t, []int{400, 405}, a.status)
			require.Contains(t, a.text(), "--domain example.com.", c.method)
		}
	})
	t.Run("anonymous", func(t *testing.T) {
		ids := regexp.MustCompile("<(RequestId|HostId)>.*?<")
		answer := func(host string) string {
			a := s.fails(t, call{method: "GET", host: host, bucket: "duck", key: "x", anonymous: true}, 403, "AccessDenied")
			return ids.ReplaceAllString(a.text(), "")
		}
		require.Equal(t, answer("none.example.com"), answer("jsc.example.com"), "the response does not reveal whether a bucket exists")
	})
	require.Equal(t, "of duck", s.get(t, "duck", "x").text())
}

// countedLookups counts the lookups and the listings of buckets.
type countedLookups struct {
	*model.Model
	n, listings atomic.Int32
}

func (c *countedLookups) ListBuckets(ctx context.Context, l objects.ListBuckets) (objects.BucketPage, error) {
	c.listings.Add(1)
	return c.Model.ListBuckets(ctx, l)
}

func (c *countedLookups) Bucket(ctx context.Context, name string) (objects.Bucket, error) {
	c.n.Add(1)
	return c.Model.Bucket(ctx, name)
}

// Regression: a host name with 31 labels cost as many lookups. Later, each request listed all buckets that start with its first label.
func TestAHostNameCostsFewLookups(t *testing.T) {
	backend := &countedLookups{Model: model.New(model.Config{})}
	s := newSuite(t, Serve(t, Options{Backend: backend}))
	s.ok(t, call{method: "PUT", bucket: "duck"})
	s.put(t, "duck", "x", "of duck")
	get := func(host string) call { return call{method: "GET", host: host, bucket: "duck", key: "x"} }
	backend.n.Store(0)
	backend.listings.Store(0)
	a := s.fails(t, get(strings.Repeat("d.", 40)+"com"), 400, "InvalidRequest")
	require.Contains(t, a.text(), "--domain")
	require.LessOrEqual(t, backend.n.Load(), int32(8))
	s.ok(t, get("duc.pods.namespace.svc.cluster.example.com"))
	require.Zero(t, backend.listings.Load())
}
