package listener

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestAnotherSpellingIsStillAReplay(t *testing.T) {
	const body = `{"from":3,"to":3}`
	for name, change := range map[string]func(*http.Request){
		"unsigned date": func(r *http.Request) { r.Header.Set("Date", "x") },
		"escaped path":  func(r *http.Request) { r.RequestURI = "/v1/%66actor" },
	} {
		a := newTestAPI(t, &fakeCluster{factor: 3}, io.Discard)
		code, _, _ := ask(a, signed(operatorKey(), "PUT", adminapi.OpFactor.Path, sum(body), body))
		require.Equal(t, 200, code)
		r := signed(operatorKey(), "PUT", adminapi.OpFactor.Path, sum(body), body)
		change(r)
		_, p, _ := ask(a, r)
		require.Equal(t, errReplay.Error(), p.Message, name)
	}
}

// recordChange makes a change through a proxy that uses the nodes in turn, and returns the client's requests.
func recordChange(t *testing.T, nodes ...http.Handler) (recorded [][]byte) {
	var mu sync.Mutex
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		raw, _ := httputil.DumpRequest(r, true)
		recorded = append(recorded, raw)
		nodes[len(recorded)%len(nodes)].ServeHTTP(w, r)
	}))
	client := adminapi.Client{Addr: proxy.Listener.Addr().String(), Access: "OPERATOR", Secret: "hush-hush-77", Now: func() time.Time { return noon }}
	_, err := adminapi.OpFactor.Call(t.Context(), client, adminapi.FactorRequest{From: 3, To: 3})
	proxy.Close()
	require.NoError(t, err)
	return recorded
}

func TestAChangeCannotBeReplayedAtAnotherProcess(t *testing.T) {
	c := &fakeCluster{factor: 3}
	nodes := []http.Handler{newTestAPI(t, c, io.Discard), newTestAPI(t, c, io.Discard), newTestAPI(t, c, io.Discard)}
	for _, raw := range recordChange(t, nodes[:2]...) {
		for _, node := range nodes {
			r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(raw)))
			require.NoError(t, err)
			code, _, _ := ask(node, r)
			require.Contains(t, []int{409, 412}, code)
			r.Header.Del(adminapi.ProcessHeader)
			code, _, _ = ask(node, r)
			require.Equal(t, 401, code)
		}
	}
}

func TestAnOlderServerGetsAChangeOnce(t *testing.T) {
	older := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }
	require.Len(t, recordChange(t, http.HandlerFunc(older)), 1)
}

func TestObjectChecksDoNotBlockChanges(t *testing.T) {
	a := newTestAPI(t, &fakeCluster{}, io.Discard)
	add := func(path string, i int) error {
		return a.seenFor(httptest.NewRequest("POST", path, nil)).add([32]byte{byte(i), byte(i >> 8)}, time.Time{})
	}
	for i := range maxSeen {
		require.NoError(t, add(adminapi.OpObject.Path, i))
	}
	for _, path := range []string{adminapi.OpFactor.Path, adminapi.OpFsck.Path, adminapi.OpObject.Path} {
		require.NoError(t, add(path, maxSeen), path)
	}
}
