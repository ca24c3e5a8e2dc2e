package tablet_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
)

// defects audits all rows in small pages, and returns the kinds of the defects.
func (w *world) defects() (kinds []DefectKind) {
	for from := []byte{}; from != nil; {
		page, err := Audit(w.Rows, &w.Tablet, from, 3)
		require.NoError(w.t, err)
		for _, d := range page.Defects {
			kinds = append(kinds, d.Kind)
		}
		from = page.Next
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// rowOf returns the first row of a kind that belongs to a key.
func (w *world) rowOf(kind byte, key string) (found []byte) {
	require.NoError(w.t, w.Rows.Scan([]byte{kind}, []byte{kind + 1}, func(row, _ []byte) bool {
		if owner, _, _ := RowOwner(row); bytes.Equal(owner, chain.OwnerKey(bucket, key)) {
			found = bytes.Clone(row)
		}
		return found == nil
	}))
	require.NotNil(w.t, found)
	return found
}

func worldWithAllRows(t *testing.T) *world {
	w := newWorld(t)
	w.mustOK(w.cmd("", &CountUsage{}))
	w.mustOK(w.cmd("inline", inline(1, "x")))
	w.mustOK(w.cmd("large", chunked(2, 20)))
	w.mustOK(w.cmd("deleted", chunked(3, 20)))
	w.mustOK(w.cmd("deleted", &DeleteObject{}))
	w.upload("open", 4)
	w.mustOK(w.cmd("open", part(4, 1, 5, 1)))
	w.upload("parts", 6)
	w.mustOK(w.cmd("parts", part(6, 1, 7, 1)))
	w.mustOK(w.cmd("parts", part(6, 2, 8, 20)))
	w.mustOK(w.cmd("parts", complete(6, 1<<20, 1, 7)))
	w.mustOK(w.cmd("versions", chunked(9, 1)))
	w.mustOK(w.cmd("", &SetBucket{Row: BucketRow{Generation: 2, Versioning: VersioningEnabled}}))
	put := w.cmd("versions", chunked(10, 1))
	put.BucketGen = 2
	w.mustOK(put)
	require.Empty(t, w.defects())
	return w
}

func TestAuditNoticesEachLostRow(t *testing.T) {
	const bucketRow, versionRow, lookupRow = 0x10, 0x28, 0x2C
	for _, tt := range []struct {
		kind byte
		key  string
		want []DefectKind
	}{
		{bucketRow, "", []DefectKind{MissingRow}},
		{kindBody, "inline", []DefectKind{MissingRow}},
		{kindCurrent, "inline", []DefectKind{ExtraRow, WrongUsage}},
		{kindManifest, "large", []DefectKind{MissingRow}},
		{kindManifest, "deleted", []DefectKind{MissingRow}},
		{kindRelease, "deleted", []DefectKind{ExtraRow}},
		{kindUpload, "open", []DefectKind{ExtraRow}},
		{kindPart, "parts", []DefectKind{MissingRow}},
		{kindManifest, "parts", []DefectKind{MissingRow}},
		{kindRelease, "parts", []DefectKind{ExtraRow}},
		{kindCurrent, "versions", []DefectKind{MissingRow, WrongUsage}},
		{versionRow, "versions", []DefectKind{ExtraRow, WrongUsage}},
		{lookupRow, "versions", []DefectKind{MissingRow}},
	} {
		w := worldWithAllRows(t)
		w.Rows.Delete(w.rowOf(tt.kind, tt.key))
		require.Equal(t, tt.want, w.defects(), "kind %#x of %q", tt.kind, tt.key)
	}
}

func TestAuditContinuesAfterAMalformedRow(t *testing.T) {
	w := worldWithAllRows(t)
	w.Rows.Put(w.rowOf(kindCurrent, "large"), []byte{9}, false)
	require.Equal(t, []DefectKind{ExtraRow, MalformedRow, WrongUsage}, w.defects())
}

func TestClaims(t *testing.T) {
	w := worldWithAllRows(t)
	for _, tt := range []struct {
		key  string
		blob int
		want Claim
	}{
		{"large", 2, ClaimLive}, {"large", 3, ClaimNone}, {"deleted", 3, ClaimReleased}, {"open", 5, ClaimLive},
		{"parts", 7, ClaimLive}, {"parts", 8, ClaimReleased}, {"versions", 9, ClaimLive},
	} {
		chunk := chain.ChunkID{Blob: id(tt.blob)}
		claims, err := Claims(w.Rows, chain.OwnerKey(bucket, tt.key), []chain.ChunkID{chunk})
		require.NoError(t, err)
		require.Equal(t, tt.want, claims[chunk], "%+v", tt)
	}
}
