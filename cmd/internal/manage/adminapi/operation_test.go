package adminapi

import (
	"context"
	"go/build"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// If the address is that of the S3 listener, the error says so. It used to be
// InvalidBucketName.
func TestClientAtTheS3Listener(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `<?xml version="1.0" encoding="UTF-8"?>`+"\n<Error><Code>InvalidBucketName</Code></Error>")
	}))
	defer srv.Close()
	client := Client{Addr: strings.TrimPrefix(srv.URL, "http://"), Access: "OPERATOR", Secret: "hush-hush-77", Now: time.Now}
	_, err := OpStatus.Call(t.Context(), client, nil)
	require.ErrorContains(t, err, "this is the S3 listener")
}

// Older servers refuse a body for these requests.
func TestEmptyRequestsHaveNoBody(t *testing.T) {
	var bodies []string
	c := Client{Direct: func(_ context.Context, _ *Route, body []byte) ([]byte, error) {
		bodies = append(bodies, string(body))
		return []byte("{}"), nil
	}}
	_, err := OpBackup.Call(t.Context(), c, nil)
	require.NoError(t, err)
	for _, without := range [][]string{nil, {}, {"a"}} {
		_, err = OpUpgrade.Call(t.Context(), c, UpgradeRequest{Without: without})
		require.NoError(t, err)
	}
	require.Equal(t, []string{"", "", "", `{"without":["a"]}`}, bodies)
}

// Every layer uses the types of the API, so they must not pull in the code that produces them.
func TestThePackageIsALeaf(t *testing.T) {
	pkg, err := build.ImportDir(".", 0)
	require.NoError(t, err)
	for _, path := range pkg.Imports {
		if name, ok := strings.CutPrefix(path, "catena/cmd/internal/"); ok {
			require.Regexp(t, `^(base/\w+|manage/anonymous|manage/bucketspec)$`, name)
		}
	}
}
