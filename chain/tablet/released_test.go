package tablet

import (
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func readGolden(t *testing.T, path string) map[string][]byte {
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := map[string][]byte{}
	for line := range strings.Lines(string(file)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		lines[name], err = hex.DecodeString(text)
		require.NoError(t, err)
	}
	return lines
}

// The samples of the first release also fill two fields that it reserved and never wrote: the lock of an object, and the
// versioning of a bucket.
func TestSamplesOfTheFirstReleaseDecode(t *testing.T) {
	lines := readGolden(t, "testdata/golden-4ac685bf.txt")
	rec := sampleRecord()
	rec.Versioning = 1
	o, err := decObject(lines["current value"])
	decodesAs(t, "object", sampleObject(), o, err)
	u, err := decUpload(lines["upload value"])
	decodesAs(t, "upload", sampleUpload(), u, err)
	p, err := decPart(lines["part value"])
	decodesAs(t, "part", samplePart(), p, err)
	r, err := decRecord(lines["record value"])
	decodesAs(t, "record", rec, r, err)
	row, err := decBucketRow(lines["bucket value"])
	decodesAs(t, "bucket", rec.Row(), row, err)
	m, err := decManifest(lines["manifest value"])
	decodesAs(t, "manifest", sampleManifest(), m, err)
	list, err := decPartList(lines["manifest value"])
	require.NoError(t, err)
	require.Equal(t, m.Parts, slices.Collect(list.All()))
	require.Equal(t, lines["manifest value"], WithoutGroups(encManifest(m)), "other tests rely on this helper")

	_, err = DecodeRows(lines["entry body"])
	require.NoError(t, err)
	answer, want := Answer{}, sampleAnswer()
	want.Bucket.Versioning, want.Record.Versioning = 1, 1
	answer, err = DecodeAnswer(lines["answer (op value)"])
	decodesAs(t, "answer", want, &answer, err)
	for i, a := range sampleActions()[:9] { // the others have a bucket
		name := fmt.Sprintf("command %d %T", i, a)
		c, err := DecodeCommand(lines[name])
		decodesAs(t, name, *sampleCommand(a), c, err)
	}
	for _, g := range goldens() {
		if old, ok := lines[g.name]; ok && strings.HasSuffix(g.name, " key") {
			require.Equal(t, old, g.bytes, g.name)
		}
	}
}

// FuzzManifest checks that the lazy decoder agrees with the complete one, and that neither form passes for the other.
func FuzzManifest(f *testing.F) {
	sample := sampleManifest()
	for _, m := range []*Manifest{&sample, {Parts: []PartSize{{Number: 1}}}, {Parts: []PartSize{{Number: 2, Sum: []byte("sum")}}}} {
		f.Add(encManifest(m))
		f.Add(WithoutGroups(encManifest(m)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if list, err := decPartList(b); err == nil {
			_ = list.Check(&Object{})
		}
		_, _ = partsFrom(1<<20, MaxAskParts)(b)
		m, err := decManifest(b)
		if err != nil {
			return
		}
		for _, form := range [][]byte{encManifest(m), WithoutGroups(b)} {
			again, err := decManifest(form)
			decodesAs(t, "manifest", *m, again, err)
			list, err := decPartList(form)
			require.NoError(t, err)
			require.NoError(t, list.Check(&Object{Parts: uint32(len(m.Parts)), Size: totalSize(m.Parts)}))
		}
	})
}
