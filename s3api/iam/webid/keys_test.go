package webid

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type silentProvider struct{}

func (silentProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// Regression: unsigned requests for a silent provider took all slots of the server.
func TestFewRequestsWaitForASilentProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := NewVerifier(&http.Client{Transport: silentProvider{}}, time.Now, slog.New(slog.DiscardHandler))
		errs := make(chan error, 1000)
		for i := range cap(errs) {
			go func() {
				_, err := v.Verify(t.Context(), Issuer{Account: fmt.Sprint(i % 2), URL: "https://idp.example", Trusted: true}, Token{}, nil)
				errs <- err
			}()
		}
		synctest.Wait()
		require.Len(t, errs, cap(errs)-2*maxWaiters)
		for range cap(errs) {
			require.ErrorIs(t, <-errs, ErrUnreachable)
		}
	})
}
