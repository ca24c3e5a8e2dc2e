package e2e

import (
	"net"
	"slices"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

func (n *clusterNode) overIPv6() *clusterNode {
	_, port, _ := net.SplitHostPort(n.listen)
	n.listen = net.JoinHostPort("::1", port)
	return n
}

func TestClusterOverIPv6(t *testing.T) {
	longtest.Skip(t)
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("no IPv6:", err)
	}
	require.NoError(t, l.Close())
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").overIPv6().start()
	g := newNode(t, root, "s3api", "g").overIPv6().start("--join", a.invite())
	objects.writeSome(g)
	objects.readThrough(a)
	st := a.await(func(st adminapi.Status) bool {
		return len(st.Nodes) == 2 && !slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return !n.Alive || n.Error != "" })
	})
	require.ElementsMatch(t, []string{a.listen, g.listen}, []string{st.Nodes[0].Address, st.Nodes[1].Address})
}

// A load balancer may send each page of a listing to another gateway.
func TestGatewaysShareTheOwnerAndListTokens(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	g := newNode(t, root, "s3api", "g").start("--join", a.invite())
	objects.writeSome(a)
	list := func(n *clusterNode, token string) minio.ListBucketV2Result {
		page, err := minio.Core{Client: clientOf(t, n.Server)}.ListObjectsV2("bucket", "", "", token, "", 1)
		require.NoError(t, err)
		require.Len(t, page.Contents, 1)
		return page
	}
	first := list(a, "")
	second := list(g, first.NextContinuationToken)
	require.Equal(t, "2", second.Contents[0].Key)
	require.NotEmpty(t, first.Contents[0].Owner)
	require.Equal(t, first.Contents[0].Owner, second.Contents[0].Owner)
	buckets, err := clientOf(t, g.Server).ListBuckets(t.Context())
	require.NoError(t, err)
	require.Len(t, buckets, 1)
}
