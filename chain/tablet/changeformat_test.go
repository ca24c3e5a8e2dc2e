package tablet

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func sampleSubscribedRecord() Record {
	return Record{ID: tid(5), State: RecordActive, Generation: 2, Name: "name", Subscribers: []Subscriber{{
		ID: 0x1234, Slot: 31, Name: "hook", MaxRows: 5, MaxBytes: 6, IsReplica: true, IsIncomplete: true, Settings: []byte("s"),
		Filters: []Filter{{ID: "rule", Kinds: Creations, Prefix: "p*", Suffix: ".jpg", HasWildcards: true}},
	}}}
}

func sampleChange() Change {
	return Change{
		ChangeID:   ChangeID{"k\x00ey", NewSequencer(1_700_000_000_000, 300, 2)},
		Subscriber: 0x1234, Kind: ChangeCopy, Time: 7, Rule: "rule", VersionID: NullVersion, IsMarker: true, Size: 8, ETag: "etag", Modified: 9,
		IsVersioned: true, IsImport: true, Headers: []Pair{{"Content-Type", "a/b"}}, User: []Pair{{"u", "v"}}, Tags: []Pair{{"t", "w"}},
		Origin: Origin{
			Kind: ChangeCopy, Operation: "op", Principal: "arn", AccessKey: "ak", Account: "acc", SourceIP: "ip", RequestID: "id", UserAgent: "ua", Endpoint: "url",
		},
		AsideAt: 10, Reason: "why",
	}
}

func sampleBacklogRow() backlogRow {
	return backlogRow{
		Backlog:    Backlog{Rows: 1, Bytes: 2, Oldest: 3, Aside: 4, AsideSince: 5, Dropped: 6, Acknowledged: 7, DroppedSince: 8, AsideBytes: 11},
		subscriber: 0x1234, end: []byte("e"), next: []byte("n"), movedAt: 9, resentAt: 10,
	}
}

func changeGoldens() []goldenLine {
	rec, c, b := sampleSubscribedRecord(), sampleChange(), sampleBacklogRow()
	row, key := rec.Row(), changeKey(tid(5), 31, c.ChangeID)
	withOrigin := sampleCommand(&DeleteObject{})
	withOrigin.Origin = &c.Origin
	edit := &EditChanges{Slot: 31, Subscriber: 0x1234, Edits: []Edit{{c.ChangeID, EditSetAside, "why"}}, Progress: Progress{Seen: 2, Oldest: 1}, Acknowledged: 3}
	return []goldenLine{
		{"record with subscribers", encRecord(&rec)},
		{"bucket with subscribers", encBucketRow(&row)},
		{"change key", key},
		{"change value", encChange(&c)},
		{"backlog key", backlogKey(&(&Range{}).Tablet, tid(5), 31)},
		{"backlog value", encBacklogRow(&b)},
		{"entry that removes a change", encodeRows(&Rows{Deletes: [][]byte{key}})},
		{"command with an origin", EncodeCommand(withOrigin)},
		{"command to edit changes", EncodeCommand(sampleCommand(edit))},
	}
}

func TestGoldenChangesDecode(t *testing.T) {
	lines := readGolden(t, goldenFile)
	rec, err := decRecord(lines["record with subscribers"])
	decodesAs(t, "record", sampleSubscribedRecord(), rec, err)
	row, err := decBucketRow(lines["bucket with subscribers"])
	decodesAs(t, "record from its row", sampleSubscribedRecord(), new(row.Record(tid(5))), err)
	c, err := decChangeRow(lines["change key"], lines["change value"])
	decodesAs(t, "change", sampleChange(), c, err)
	b, err := decBacklogRow(lines["backlog value"])
	require.NoError(t, err)
	require.Equal(t, sampleBacklogRow(), *b)
}

func FuzzFilterWithWildcards(f *testing.F) {
	for _, seed := range [][3]string{{"a*b", "*.jpg", "a/b/c.jpg"}, {"ab", "bc", "abc"}, {"", "", ""}, {"*a*a", "a", "aa"}, {"a", "b*c", "abcbc"}} {
		f.Add(seed[0], seed[1], seed[2])
	}
	f.Fuzz(func(t *testing.T, prefix, suffix, key string) {
		if !utf8.ValidString(prefix) || !utf8.ValidString(suffix) || !utf8.ValidString(key) {
			return
		}
		want := regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(prefix+"*"+suffix), `\*`, ".*") + "$").MatchString(key)
		filter := Filter{Kinds: ChangePut, Prefix: prefix, Suffix: suffix, HasWildcards: true}
		require.Equal(t, want, filter.Matches(ChangePut, key))
	})
}
