package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func replicationText(o *adminapi.ReplicationOverview) string {
	var b strings.Builder
	printReplication(&b, o)
	return b.String() + findingsText("", siteFindings(o))
}

func TestEachProblemOfACopyHasOneNextStep(t *testing.T) {
	type (
		overview = adminapi.ReplicationOverview
		report   = adminapi.ReplicationStatus
		source   = adminapi.SourceStatus
		standby  = adminapi.StandbyStatus
	)
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	old := now.Add(-2 * time.Hour)
	except := &adminapi.Exceptions{CopiedUpTo: now, Changes: 1, Keys: []adminapi.ReplicationFinding{{Key: "a/b"}}}
	bucket := func(r report) overview {
		r.Bucket, r.Target = "photos", "https://b/photos"
		return overview{Buckets: []report{r}}
	}
	ofSite := func(state string) []report { return slices.Repeat([]report{{Site: "b", State: state}}, 3) }
	for name, c := range map[string]struct {
		overview   overview
		level      Level
		fact, step string
	}{
		"current":     {overview: bucket(report{State: "current", CompleteUpTo: now, CopiedUpTo: now}), fact: "2027-03-01T12:00:00Z"},
		"first copy":  {overview: bucket(report{State: "copying"}), fact: "unknown"},
		"behind":      {overview: bucket(report{State: "current", CompleteUpTo: old, CopiedUpTo: old}), level: Warning, fact: "120 minutes ago", step: "bandwidth"},
		"offline":     {overview: bucket(report{State: "offline", Error: "no route", Pending: 1}), level: Warning, fact: "no route", step: "bring the target back"},
		"failed keys": {overview: bucket(report{State: "failing", Failed: 2, CopiedUpTo: now}), level: Warning, fact: "except 2 failed changes", step: "status photos"},
		"failing":     {overview: bucket(report{State: "failing", Error: "denied"}), level: Warning, fact: "denied", step: "resync photos"},
		"refused":     {overview: bucket(report{State: "refused"}), level: Warning, fact: "is refused", step: "remove photos"},
		"paused":      {overview: bucket(report{State: "paused"}), level: Notice, fact: "is paused", step: "resume photos --to https://b/photos`"},
		"long paused": {overview: bucket(report{State: "paused", CopiedUpTo: old}), level: Warning, fact: "is paused", step: "resume photos"},
		"held":        {overview: bucket(report{State: "held"}), level: Warning, fact: "was recovered", step: "copy-back photos"},
		"taken over":  {overview: bucket(report{State: "held", HeldBecause: "another site"}), level: Warning, fact: "because another site", step: "--overwrite"},
		"recreated":   {overview: bucket(report{State: "inactive", IsRecreated: true}), level: Warning, fact: "is not copied", step: "add photos"},
		"no record":   {overview: bucket(report{State: "current", Warnings: []string{"denied"}}), level: Notice, fact: "denied", step: ".catena-writer"},

		"source":       {overview: overview{Source: &source{State: "sending", CompleteUpTo: now, Checked: now, Readable: "yes"}, Buckets: ofSite("current")}, fact: "complete up to"},
		"standby away": {overview: overview{Source: &source{State: "sending", Problems: []string{"no route"}}, Buckets: ofSite("offline")}, level: Warning, fact: "no route", step: "bring it back"},
		"unchecked":    {overview: overview{Source: &source{State: "sending", Checked: old}}, level: Warning, fact: "has checked", step: "logs"},
		"handed over":  {overview: overview{Source: &source{State: "handed-over"}}, level: Warning, fact: "read-only", step: "promote` at the standby"},
		"replaced":     {overview: overview{Source: &source{State: "retired"}, Buckets: ofSite("refused")}, level: Danger, fact: "read-only", step: "switch` here"},

		"standby":     {overview: overview{Standby: &standby{State: "standby", CompleteUpTo: now, LastContact: now, Readable: "yes"}}, fact: "complete up to"},
		"no contact":  {overview: overview{Standby: &standby{State: "standby"}}, level: Warning, fact: "not known to be complete", step: "at the source"},
		"silence":     {overview: overview{Standby: &standby{State: "standby", CompleteUpTo: old, LastContact: old}}, level: Warning, fact: "no report", step: "promote` here"},
		"late":        {overview: overview{Standby: &standby{State: "standby", CompleteUpTo: old, LastContact: now}}, level: Warning, fact: "behind", step: "at the source"},
		"promoting":   {overview: overview{Standby: &standby{State: "promoting"}}, level: Danger, fact: "read-only", step: "repeat it"},
		"promoted":    {overview: overview{Standby: &standby{State: "promoted", Promoted: old, LastContact: old}}, fact: "was promoted"},
		"only copies": {overview: overview{Standby: &standby{State: "promoted", Kept: adminapi.KeptTally{OnlyCopies: 2}}}, level: Warning, fact: "2 hidden", step: "--only-copies"},

		"lost buckets":   {overview: overview{Source: &source{State: "sending", Checked: now, Readable: "yes", LostBuckets: []string{"late"}, LostBucketCount: 3}}, level: Warning, fact: "late and 2 more", step: "promote` there"},
		"standby keeps":  {overview: overview{Source: &source{State: "sending", Checked: now, Readable: "yes", StandbyOnlyCopies: 5}}, level: Warning, fact: "keeps 5 hidden", step: "kept restore"},
		"denied":         {overview: bucket(report{State: "offline", IsDenied: true, Error: "403"}), level: Warning, fact: "403", step: "with new keys"},
		"replica":        {overview: overview{Replicas: []adminapi.SingleReplica{{Bucket: "copy"}}}, fact: "copy is a read-only copy"},
		"exceptions":     {overview: overview{Standby: &standby{State: "standby", CompleteUpTo: old, LastContact: now, Except: except}}, level: Warning, fact: `except 1 key: "a/b"`, step: "at the source"},
		"stuck handover": {overview: overview{Source: &source{State: "handing-over", Failed: 1, Except: except}}, level: Danger, fact: "a/b", step: "--leave-failed"},
		"stuck cancel":   {overview: overview{Source: &source{State: "resuming", Problems: []string{"no route"}}}, level: Warning, fact: "no route", step: "unpair --force"},
		"old handover":   {overview: overview{Standby: &standby{State: "standby", HasHandedOver: true, LastContact: old}}, level: Warning, fact: "120 minutes ago", step: "if the source is still"},
	} {
		t.Run(name, func(t *testing.T) {
			c.overview.Time = now
			text, findings := replicationText(&c.overview), ReplicationFindings(&c.overview)
			require.Contains(t, strings.ToLower(text), strings.ToLower(c.fact))
			if c.step == "" {
				require.Empty(t, findings)
				return
			}
			require.Len(t, findings, 1)
			require.Equal(t, c.level, findings[0].Level)
			require.Equal(t, 1, strings.Count(text, "Next: "), text)
			require.Contains(t, findings[0].Step, c.step)
		})
	}
}

func TestManyPausedCopiesHideNoFailure(t *testing.T) {
	paused := slices.Repeat([]adminapi.ReplicationStatus{{State: adminapi.ReplicationPaused}}, 50)
	findings := ReplicationFindings(&adminapi.ReplicationOverview{Buckets: append(paused, adminapi.ReplicationStatus{State: adminapi.ReplicationOffline})})
	require.Len(t, findings, maxCopyFindings+1)
	require.Equal(t, Warning, findings[0].Level)
	require.Contains(t, findings[maxCopyFindings].Title, "41 more")
	require.Empty(t, replicationText(nil))
}
