package bench

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUploadsCanAskForEncryption(t *testing.T) {
	asked := make(chan string, 2)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Header.Get("X-Amz-Server-Side-Encryption")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer srv.Close()
	target := Target{Endpoint: strings.TrimPrefix(srv.URL, "http://"), AccessKey: "a", SecretKey: "s"}
	for on, want := range map[bool]string{false: "", true: "AES256"} {
		s, err := newS3Store(target, Settings{Bucket: "bkt", Concurrency: 1, SSE: on, Timeout: Defaults().Timeout}, dial)
		require.NoError(t, err)
		require.Error(t, s.Put(t.Context(), Object{Key: "k", Size: 10}))
		require.Error(t, s.Multipart(t.Context(), Object{Key: "k", Size: 10}, 10))
		require.Equal(t, []string{want, want}, []string{<-asked, <-asked})
	}
}

func TestUploadsCanWaitForContinue(t *testing.T) {
	expected := make(chan string, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		expected <- r.Header.Get("Expect")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer srv.Close()
	target := Target{Endpoint: strings.TrimPrefix(srv.URL, "http://"), AccessKey: "a", SecretKey: "s"}
	for on, want := range map[bool]string{false: "", true: "100-continue"} {
		s, err := newS3Store(target, Settings{Bucket: "bkt", Concurrency: 1, ExpectContinue: on, Timeout: Defaults().Timeout}, dial)
		require.NoError(t, err)
		require.Error(t, s.Put(t.Context(), Object{Key: "k", Size: 10}))
		require.Equal(t, want, <-expected)
	}
}
