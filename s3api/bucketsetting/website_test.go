package bucketsetting

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/s3api/s3xml"
	"catena/s3api/website"
)

func TestARuleThatOlderGatewaysRefuseNeedsAnUpgrade(t *testing.T) {
	for want, rules := range map[uint32][]website.Rule{chain.FeatureWebsites: nil, chain.FeaturePeople: {website.AppRule("a")}} {
		site := s3xml.Website{Config: website.Config{Index: "a", Rules: rules}}
		put, err := Website.Encode(bytes.NewReader(site.AppendXML(nil)))
		require.NoError(t, err)
		require.Equal(t, want, put.NeedsFeature)
	}
}
