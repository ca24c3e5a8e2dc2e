package s3xml

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func replicationOf(inRule, inDestination string) string {
	return "<ReplicationConfiguration><Rule><Status>Enabled</Status>" + inRule +
		"<Destination><Bucket>arn</Bucket>" + inDestination + "</Destination></Rule></ReplicationConfiguration>"
}

const allReplicationRules = `<ReplicationConfiguration><Role> role </Role>
	<Rule><ID>old</ID><Prefix> a/</Prefix><Status>Disabled</Status><Destination><Bucket>one</Bucket></Destination></Rule>
	<Rule><ID>minio</ID><Status>Enabled</Status><Priority>0</Priority>
		<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication><DeleteReplication><Status>Enabled</Status></DeleteReplication>
		<Destination><Bucket>two</Bucket></Destination>
		<Filter><Prefix></Prefix><And><Prefix>b</Prefix><Tag></Tag><Tag><Key>k</Key></Tag></And><Tag></Tag></Filter>
		<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications></SourceSelectionCriteria>
		<ExistingObjectReplication><Status></Status></ExistingObjectReplication></Rule>
	<Rule><Status>Enabled</Status><Filter><Tag><Key>&lt;</Key><Value>v</Value></Tag></Filter>
		<SourceSelectionCriteria><SseKmsEncryptedObjects><Status>Enabled</Status></SseKmsEncryptedObjects></SourceSelectionCriteria>
		<Destination><Bucket>three</Bucket><StorageClass>GLACIER</StorageClass><Metrics><Status>Disabled</Status></Metrics></Destination></Rule>
</ReplicationConfiguration>`

func TestDecodeReplication(t *testing.T) {
	x, err := DecodeReplication(strings.NewReader(allReplicationRules))
	require.NoError(t, err)
	require.Equal(t, Replication{Role: "role", Rules: []ReplicationRule{
		{ID: "old", Prefix: " a/", IsDisabled: true, Destination: "one", Markers: SwitchOn},
		{
			ID: "minio", Priority: new(int64), Prefix: "b", Tags: []Tag{{Key: "k"}}, HasAnd: true, Destination: "two",
			Markers: SwitchOff, Deletes: SwitchOn, ReplicaChanges: SwitchOn,
		},
		{Tags: []Tag{{Key: "<", Value: "v"}}, Destination: "three", StorageClass: "GLACIER", KMSObjects: SwitchOn},
	}}, x)
}

func TestRefusedReplications(t *testing.T) {
	const on, off, tag = "<Status>Enabled</Status>", "<Status>Disabled</Status>", "<Tag><Key>k</Key></Tag>"
	in := func(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }
	for doc, want := range map[string]string{
		"<ReplicationConfiguration/>": "Rule is missing",

		replicationOf(in("ExistingObjectReplication", off), ""):                             "existing objects are always copied",
		replicationOf(in("SourceSelectionCriteria", in("SseKmsEncryptedObjects", off)), ""): "SSE-KMS are always copied",
		replicationOf(in("DeleteReplication", in("Status", "yes")), ""):                     "want Enabled or Disabled",
		replicationOf("<Prefix/><Filter/>", ""):                                             "both a Prefix and a Filter",
		replicationOf(in("Filter", in("Prefix", "a")+tag), ""):                              "only one of",
		replicationOf(in("Filter", in("And", tag+tag)), ""):                                 "a key of its own",
		replicationOf(in("Filter", in("Not", tag)), ""):                                     "cannot exclude",

		replicationOf("", in("Account", "1")):                                   "Account is not supported",
		replicationOf("", in("AccessControlTranslation", in("Owner", "x"))):     "AccessControlTranslation is not supported",
		replicationOf("", in("EncryptionConfiguration", "")):                    "EncryptionConfiguration is not supported",
		replicationOf("", in("ReplicationTime", on+in("Time", "<Minutes/>"))):   "ReplicationTime is not supported",
		replicationOf("", in("Metrics", on+in("EventThreshold", "<Minutes/>"))): "Metrics is not supported",
	} {
		_, err := DecodeReplication(strings.NewReader(doc))
		require.ErrorContains(t, err, want, doc)
	}
}

func FuzzReplication(f *testing.F) {
	f.Add(allReplicationRules)
	f.Add(replicationOf("", ""))
	f.Fuzz(func(t *testing.T, doc string) {
		x, err := DecodeReplication(strings.NewReader(doc))
		encoded := x.AppendXML(nil)
		if err != nil || len(encoded) > maxReplication {
			return
		}
		again, err := DecodeReplication(bytes.NewReader(encoded))
		require.NoError(t, err)
		require.Equal(t, x, again)
	})
}
