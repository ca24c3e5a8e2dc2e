package cluster_test

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/console/cluster"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/s3test"
)

// fakeCluster has states that a test cannot afford with real servers.
type fakeCluster struct {
	status adminapi.Status
	object adminapi.Object
	// hang delays each status until it is closed, unless it is nil. calls counts the requests for a status.
	hang  chan struct{}
	calls atomic.Int64
}

func (f *fakeCluster) Status(context.Context, adminapi.NoBody) (adminapi.Status, error) {
	f.calls.Add(1)
	if f.hang != nil {
		<-f.hang
	}
	return f.status, nil
}

func (f *fakeCluster) Object(context.Context, adminapi.ObjectRequest) (adminapi.Object, error) {
	return f.object, nil
}

// open serves the pages for f, and signs in as root.
func (f *fakeCluster) open(t *testing.T, pages cluster.Pages) *consoletest.Browser {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	directory := s3test.NewDirectory(t, backend, nil)
	api, err := s3api.New(s3api.Config{Backend: backend, Directory: directory})
	require.NoError(t, err)
	gateway, err := edge.New(api.Attach(edge.Config{}))
	require.NoError(t, err)
	handlers := []listener.Handler{listener.Bind(adminapi.OpStatus, f.Status), listener.Bind(adminapi.OpObject, f.Object)}
	pages.API, err = listener.NewAPI(listener.APIConfig{Handlers: handlers, Credentials: directory, Now: time.Now, Log: slog.Default()})
	require.NoError(t, err)
	console, err := web.New(web.Config{Gateway: gateway, Directory: directory, Authorizer: api.Authorizer(), Log: slog.Default()}, pages.Area())
	require.NoError(t, err)
	srv := httptest.NewServer(console)
	t.Cleanup(srv.Close)
	return (&consoletest.Server{URL: srv.URL + "/"}).SignIn(t, consoletest.Key{Access: s3test.AccessKey, Secret: s3test.SecretKey})
}

func healthyCluster(hosts, disks int) *fakeCluster {
	st := adminapi.Status{Leader: "1", Factor: 3, Chains: 15 * hosts * disks, VotersWanted: 3, VotersReady: 3}
	for h := range hosts {
		n := adminapi.Node{ID: chain.NodeID{1, byte(h)}.String(), Host: fmt.Sprint("node", h+1), Alive: true}
		st.Nodes = append(st.Nodes, n)
		for d := range disks {
			used := int64(7000+(h*37+d*53)%29*100) << 30
			st.Stores = append(st.Stores, adminapi.Store{
				ID: chain.StoreID{2, byte(h), byte(d)}.String(), Node: n.ID, Host: n.Host, Rack: fmt.Sprint("rack", h/10+1),
				Path: fmt.Sprint("/mnt/disk", d+1), State: "live", Alive: true, Space: &adminapi.Space{Used: used, Free: 16<<40 - used},
			})
		}
	}
	st.Space = adminapi.Total(st.Stores)
	return &fakeCluster{status: st}
}

func TestHealthOf600Disks(t *testing.T) {
	f := healthyCluster(50, 12)
	b := f.open(t, cluster.Pages{})
	require.Contains(t, b.Get("cluster").Body, "<h1>All files can be read and written, and have three copies.")

	f.status.Stores[499].State, f.status.Stores[499].Next = "failed", "mount a new disk"
	page := b.Get("cluster").Body
	require.Contains(t, page, "<h1>Disk node42:/mnt/disk8 has failed.")
	require.Contains(t, page, "Mount a new disk")
	require.Equal(t, 599, strings.Count(page, `class="bar ok`))
	require.Regexp(t, `(?s)host=node42".*host=node2".*host=node10"`, page, "the host with the problem comes first")
	require.Less(t, strings.Count(page, "<a "), 80, "the keyboard stops at hosts, not at disks")
	require.Less(t, len(page), 100<<10)
	t.Log(len(page), "bytes")
}

func TestPagesNeedNoLeaderAndEscapeTheTextsOfNodes(t *testing.T) {
	const markup = "`<blink>`\"<blink>"
	f := healthyCluster(3, 1)
	f.status.Leader, f.status.Chains = "", 0
	s := &f.status.Stores[0]
	s.State, s.Space, s.OnlyCopy, s.Path, s.Reason, s.Next = "absent", nil, 1, markup, markup, markup
	b := f.open(t, cluster.Pages{})
	for _, page := range []string{"cluster", "report", "host?host=node1", "disk?store=" + s.ID, "replace?store=" + s.ID} {
		body := b.Get(page).Body
		require.Contains(t, body, "&lt;blink&gt;", page)
		require.NotContains(t, body, "<blink", page)
	}
}

func TestADamagedShardIsNotMergedWithIntactOnes(t *testing.T) {
	f := healthyCluster(3, 2)
	for range 5 {
		p := adminapi.Piece{Kind: "chunk", Chain: 7, Code: chain.Code{K: 4, M: 2}, Factor: 6, Size: 1 << 20}
		for i, s := range f.status.Stores {
			p.Copies = append(p.Copies, adminapi.PieceCopy{Shard: &i, Store: s.ID, Host: s.Host, State: adminapi.CopyPresent})
		}
		f.object.Pieces = append(f.object.Pieces, p)
	}
	f.object.Pieces[3].Copies[4].State = adminapi.CopyDamaged
	page := f.open(t, cluster.Pages{}).Get("copies?bucket=bucket&key=k").Body
	require.Regexp(t, `(?s)Some copies are damaged.*4 chunks, 4.0 MiB.*1 chunk, .*Parity 4\S+ class="badge">damaged`, page)
}

func TestCopiesHavePagesInBothDirections(t *testing.T) {
	f := healthyCluster(3, 1)
	f.object = adminapi.Object{Size: 900, Pieces: []adminapi.Piece{{Kind: "chunk"}}}
	b := f.open(t, cluster.Pages{})
	page := b.Get("copies?bucket=bucket&key=k")
	follow := func(rel string) {
		m := regexp.MustCompile(`rel="` + rel + `" href="(.*?)"`).FindStringSubmatch(page.Body)
		require.NotNil(t, m, "%s has no link %s", page.URL, rel)
		page = b.Get(html.UnescapeString(m[1]))
	}
	for _, next := range []int64{100, 500, 600} {
		f.object.Next = next
		page = b.Get(page.URL)
		follow("next")
	}
	for _, offset := range []int{500, 100, 0} {
		follow("prev")
		require.Contains(t, page.Body, fmt.Sprintf("This page covers %d B to", offset))
	}
	require.NotContains(t, page.Body, "Previous page")
}

func TestADrainKeepsTheProtocolInItsDetails(t *testing.T) {
	f := healthyCluster(4, 1)
	n, s := &f.status.Nodes[0], &f.status.Stores[0]
	n.Host, s.Host = "h1", "h1"
	n.Intent, s.Intent, s.Replicas = "drain", "drain", 12
	b := f.open(t, cluster.Pages{})
	hidden := regexp.MustCompile(`(?s)<details.*?</details>|<code>.*?</code>|<.*?>`)
	for _, page := range []string{"host?host=h1", "disk?store=" + s.ID} {
		body := b.Get(page).Body
		require.Contains(t, body, "It still has data to move", page)
		shown := hidden.ReplaceAllString(body, " ")
		require.Contains(t, shown, "its drain has not ended", page)
		require.NotRegexp(t, `(?i)\b(node|store|chain|replica|voter)s?\b`, shown, page)
	}
}
