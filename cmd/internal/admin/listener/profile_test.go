package listener

import (
	"fmt"
	"net/http/httptest"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestSymbolsAreServedWithinTheLimitsOfProfiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		address := fmt.Sprintf("%#x", reflect.ValueOf(adminapi.Check).Pointer())
		want := address + " catena/cmd/internal/manage/adminapi.Check\n"
		h := newMux(config(nil), true)
		post := func(body string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost/debug/pprof/symbol", strings.NewReader(body)))
			return w
		}
		_, text := get(h, "GET", "/debug/pprof/symbol?"+address)
		require.Contains(t, text, want)
		require.Contains(t, post(address).Body.String(), want)
		require.Equal(t, 503, post(address).Code, "limit per second")
		time.Sleep(2 * profileInterval)

		require.NotContains(t, post(strings.Repeat("0+", 1<<20)+address).Body.String(), want, "limit of the body")
		code, _ := get(newMux(config(nil), false), "GET", "/debug/pprof/symbol")
		require.Equal(t, 404, code, "not on loopback")
		time.Sleep(2 * profileInterval)
	})
}

func TestLocksAreSampledOnlyDuringTheirProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		go get(newMux(config(nil), true), "GET", "/debug/pprof/mutex?seconds=2")
		time.Sleep(time.Second)
		require.Positive(t, runtime.SetMutexProfileFraction(-1))
		time.Sleep(2 * time.Second)
		require.Zero(t, runtime.SetMutexProfileFraction(-1))
	})
}
