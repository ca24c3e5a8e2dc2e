package adminapi

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func (f *fakeCluster) Scrub(context.Context, ScrubRequest) (ScrubResponse, error) {
	return ScrubResponse{}, f.err
}

func TestScrubNeedsAnID(t *testing.T) {
	for body, want := range map[string]int{`{}`: 400, `{"id":"a\n"}`: 400, `{"id":"a1"}`: 200} {
		code, _, _ := ask(newTestAPI(t, &fakeCluster{}, io.Discard), signed(operatorKey(), "POST", OpScrub.Path, sum(body), body))
		require.Equal(t, want, code, body)
	}
}
