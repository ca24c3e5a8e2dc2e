package s3test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/s3xml"
	"catena/s3api/website"
)

func TestAWebsiteRuleWithTheStatus200NeedsAnUpgrade(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{}, func(c *cluster.Config) {
		c.Feature = func() uint32 { return chain.FeaturePeople - 1 }
	})
	s := newSuite(t, Serve(t, Options{Backend: backend}))
	b := s.bucket(t)
	put := func(rules ...website.Rule) call {
		site := s3xml.Website{Config: website.Config{Index: "index.html", Rules: rules}}
		return documentCall(b, "", "website", string(site.AppendXML(nil)))
	}
	s.ok(t, put())
	require.Contains(t, s.fails(t, put(website.AppRule("index.html")), 501, "NotImplemented").text(), "catena upgrade")
	require.NotContains(t, s.ok(t, call{method: "GET", bucket: b, query: "website"}).text(), "RoutingRule")
}
