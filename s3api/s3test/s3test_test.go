package s3test

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/s3api/s3test/model"
)

// TestContract runs the suite against the handlers with the model.
func TestContract(t *testing.T) {
	target := Serve(t, Options{Backend: model.New(model.Config{})})
	target.Small = longtest.Short()
	Run(t, target)
}

// TestContractShortPages runs the listings against a store that ends its pages early.
func TestContractShortPages(t *testing.T) {
	s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{MaxSteps: 3})}))
	t.Run("ListV1", func(t *testing.T) { testListV1(t, s) })
	t.Run("ListV2", func(t *testing.T) { testListV2(t, s) })
	t.Run("ListVersions", func(t *testing.T) { testListVersions(t, s) })
	t.Run("VersionPages", func(t *testing.T) { testVersionPages(t, s) })
}

// TestLongKeysEndPagesEarly lists 600 keys of 1,000 bytes. The store returns 100 of them at a time.
func TestLongKeysEndPagesEarly(t *testing.T) {
	s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{MaxSteps: 100})}))
	b := s.bucket(t)
	var want []string
	for i := range 600 {
		want = append(want, fmt.Sprintf("%0999d/", i))
	}
	s.puts(t, b, want...)
	for _, version := range []string{"", "list-type=2"} {
		keys, _, pages := s.pages(t, b, version, 1000)
		require.Equal(t, want, keys)
		require.Equal(t, 2, pages, "a page ends after 256 KiB of keys")
		keys, prefixes, pages := s.pages(t, b, version+"&delimiter=%2F", 1000)
		require.Empty(t, keys)
		require.Equal(t, want, prefixes)
		require.Equal(t, 2, pages)
	}
}

// TestOtherRegion checks that a bucket cannot be created twice outside us-east-1.
func TestOtherRegion(t *testing.T) {
	target := Serve(t, Options{Backend: model.New(model.Config{}), Region: "eu-north-7"})
	testBuckets(t, newSuite(t, target))
}

// TestRandomIsDeterministic checks that a seed determines the sequence of operations.
func TestRandomIsDeterministic(t *testing.T) {
	var traces [2][]string
	for i := range traces {
		s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{})}))
		traces[i] = s.randomRun(t, 7, 150)
	}
	require.Equal(t, traces[0], traces[1])
	s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{})}))
	require.NotEqual(t, traces[0], s.randomRun(t, 8, 150))
}

// TestEndpoint runs the suite against a running server:
//
//	S3TEST_ENDPOINT=http://127.0.0.1:9000 S3TEST_ACCESS_KEY=... S3TEST_SECRET_KEY=... go test ./s3api/s3test -run TestEndpoint
func TestEndpoint(t *testing.T) {
	target := Target{Endpoint: os.Getenv("S3TEST_ENDPOINT"), AccessKey: os.Getenv("S3TEST_ACCESS_KEY"), SecretKey: os.Getenv("S3TEST_SECRET_KEY")}
	if target.Endpoint == "" {
		t.Skip("S3TEST_ENDPOINT is not set")
	}
	target.Seed, _ = strconv.ParseUint(os.Getenv("S3TEST_SEED"), 10, 64)
	target.Ops, _ = strconv.Atoi(os.Getenv("S3TEST_OPS"))
	Run(t, target)
}
