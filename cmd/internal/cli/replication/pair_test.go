package replication

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestAFailedPairingAdvisesAPromotionOnlyIfThatUndoesIt(t *testing.T) {
	standby := &adminapi.StandbyStatus{State: adminapi.SiteStandby}
	promoted := &adminapi.StandbyStatus{State: adminapi.SitePromoted}
	paired := adminapi.Site{Source: &adminapi.SourceStatus{State: adminapi.SiteSending, Standby: "own"}}
	restored := adminapi.Site{Source: &adminapi.SourceStatus{Standby: "own", Pairing: "older"}}
	formerStandby := adminapi.Site{Identity: adminapi.SiteIdentity{PromotedFrom: "own"}}
	tests := map[string]struct {
		source, own adminapi.Site
		want        string
	}{
		"a new site":                      {want: "undo it"},
		"a site that was promoted before": {own: adminapi.Site{Standby: promoted}, want: "undo it"},
		"a working pair":                  {source: paired, own: adminapi.Site{Standby: standby}, want: "stays in effect"},
		"a source with an older pairing":  {source: restored, own: adminapi.Site{Standby: standby}, want: "gets nothing"},
		"a second failure":                {own: adminapi.Site{Standby: standby}, want: "gets nothing"},
		"the source's promoted standby":   {source: paired, own: adminapi.Site{Standby: promoted}, want: "gets nothing"},
		"going back":                      {source: formerStandby, own: adminapi.Site{Source: &adminapi.SourceStatus{State: adminapi.SiteRetired}}, want: "gets nothing"},
		"going back after unpair":         {source: formerStandby, want: "gets nothing"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			test.own.Identity.ID = "own"
			advice := adviseAfterFailure(&test.source, &test.own, "present")
			require.Contains(t, advice, test.want)
			require.Equal(t, test.want == "undo it", strings.Contains(advice, "catena replicate promote"), advice)
		})
	}
}
