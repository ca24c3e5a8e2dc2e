package bucketapi

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3xml"
)

func someTargets() []rule.Replication {
	return []rule.Replication{
		{ID: "a", Target: rule.Target{Endpoint: "https://hidden-a", Bucket: "one", IsCatena: true}},
		{ID: "b", Target: rule.Target{Endpoint: "https://hidden-b", Bucket: "two"}},
		{ID: "c", Target: rule.Target{Endpoint: "https://hidden-c", Bucket: "two"}},
	}
}

// put returns the targets after a client has written a document.
func put(x s3xml.Replication, targets []rule.Replication) ([]rule.Replication, error) {
	byTarget, err := divide(x, targets)
	targets = slices.Clone(targets)
	for i, s := range byTarget {
		targets[i].Rules, targets[i].ClientDocument = s.rules(), s.clientDocument()
	}
	return targets, err
}

var mixedDocument = s3xml.Replication{Role: "arn:aws:iam::1:role/r", Rules: []s3xml.ReplicationRule{
	{ID: "x", Destination: minioARN + "eu:b:two", Prefix: "p", Priority: new(int64(7)), StorageClass: "GLACIER", Markers: s3xml.SwitchOn},
	{ID: "y", Destination: amazonARN + "one", Tags: []s3xml.Tag{{Key: "k", Value: "v"}}, Deletes: s3xml.SwitchOn},
	{ID: "z", Destination: minioARN + ":b:two", IsDisabled: true},
}}

func TestADocumentBecomesRulesAndComesBack(t *testing.T) {
	targets, err := put(mixedDocument, someTargets())
	require.NoError(t, err)
	require.Equal(t, rule.Rules{{ID: "y", Tags: map[string]string{"k": "v"}, SkipMarkers: true, Deletes: true}}, targets[0].Rules)
	require.Equal(t, rule.Rules{{ID: "x", Prefix: "p", Priority: 7, StorageClass: "GLACIER"}, {ID: "z", IsDisabled: true, SkipMarkers: true}}, targets[1].Rules)
	require.Empty(t, targets[2].Rules)
	require.Equal(t, mixedDocument, join(describe(targets)))
}

func TestRulesOfAnOperatorGetIDsAndPrioritiesThatKeepTheirOrder(t *testing.T) {
	targets, err := put(mixedDocument, someTargets())
	require.NoError(t, err)
	targets[0].Rules = rule.Rules{{ID: "x", Prefix: "first"}, {Prefix: "second", Deletes: true}, {Prefix: "winner", Priority: 1}}
	x := join(describe(targets))
	var ids, prefixes []string
	var priorities []int64
	for _, r := range x.Rules[2:] {
		ids, prefixes, priorities = append(ids, r.ID), append(prefixes, r.Prefix), append(priorities, *r.Priority)
	}
	require.Equal(t, []string{"a-1", "a-2", "a-3"}, ids)
	require.Equal(t, []string{"winner", "first", "second"}, prefixes)
	require.Equal(t, []int64{10, 9, 8}, priorities)
	again, err := put(x, targets)
	require.NoError(t, err)
	require.Equal(t, rule.Rule{ID: "a-3", Prefix: "second", Priority: 8, Deletes: true}, again[0].Rules[2])
}

func TestMinIOsOlderFormNamesTheTargetAsItsRole(t *testing.T) {
	targets, err := put(s3xml.Replication{Role: minioARN + ":c:two", Rules: []s3xml.ReplicationRule{{Destination: amazonARN + "two"}}}, someTargets())
	require.NoError(t, err)
	require.Equal(t, rule.Rules{{ID: "rule-1", SkipMarkers: true}}, targets[2].Rules)
}

func TestRefusalsShowNoAddress(t *testing.T) {
	long := s3xml.ReplicationRule{Destination: amazonARN + "one", Prefix: strings.Repeat("p", 1000)}
	for want, rules := range map[string][]s3xml.ReplicationRule{
		"not a target of this bucket": {{Destination: minioARN + ":other:one"}},
		"An operator adds one":        {{Destination: "https://example.com/one"}},
		"Several targets fit":         {{Destination: amazonARN + "two"}},
		"StorageClass is not":         {{Destination: amazonARN + "one", StorageClass: "GLACIER"}},
		"Two rules have the id":       {{ID: "x", Destination: amazonARN + "one"}, {ID: "x", Destination: minioARN + ":b:two"}},
		"not the start of a key":      {{Destination: amazonARN + "one", Prefix: strings.Repeat("p", 1025)}},
		"at most 64 KiB":              slices.Repeat([]s3xml.ReplicationRule{long}, 65),
	} {
		_, err := put(s3xml.Replication{Rules: rules}, someTargets())
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hidden")
	}
}

// Clients change one rule by writing back what they have read.
func FuzzWritingBackChangesNothing(f *testing.F) {
	f.Add(mixedDocument.AppendXML(nil))
	f.Fuzz(func(t *testing.T, doc []byte) {
		x, err := s3xml.DecodeReplication(bytes.NewReader(doc))
		if err != nil {
			return
		}
		first, err := put(x, someTargets())
		if err != nil {
			return
		}
		second, err := put(join(describe(first)), first)
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}
