package tablet_test

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
)

// salvage applies a salvage, checks the invariants, and returns the corrections by key.
func (w *world) salvage(keep bool, isCertain func([]byte) bool) map[string]Correction {
	byKey := map[string]Correction{}
	s := Salvage{Rows: w.Rows.Clone(), Tablet: w.Tablet, IsCertain: isCertain, KeepUncertain: keep, NowMs: 1}
	require.NoError(w.t, s.Plan(func(c Correction) error {
		require.NotContains(w.t, byKey, c.Key)
		byKey[c.Key] = c
		for _, row := range c.Deletes {
			w.Rows.Delete(row)
		}
		for _, p := range c.Puts {
			w.Rows.Put(p.Key, p.Value, false)
		}
		return nil
	}))
	require.Empty(w.t, w.defects())
	return byKey
}

func allCertain([]byte) bool { return true }

func TestSalvageRestoresInvariants(t *testing.T) {
	for seed := range uint64(200) {
		w, rng, certain := worldWithAllRows(t), rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
		require.NoError(t, w.Rows.Clone().Scan([]byte{kindCurrent}, nil, func(row, _ []byte) bool {
			certain[string(row)] = rng.IntN(3) > 0
			if rng.IntN(5) == 0 {
				w.Rows.Delete(row)
			}
			return true
		}))
		w.salvage(seed%2 == 0, func(row []byte) bool { return certain[string(row)] })
	}
}

func TestSalvageListsIncompleteObjects(t *testing.T) {
	for key, kind := range map[string]byte{"inline": kindCurrent, "large": kindManifest, "parts": kindPart, "versions": kindCurrent} {
		w := worldWithAllRows(t)
		w.Rows.Delete(w.rowOf(kind, key))
		for other, c := range w.salvage(false, allCertain) {
			require.Equal(t, other == key, c.Incomplete, "%s after the loss in %s", other, key)
		}
		require.Equal(t, 3, w.rows(kindCurrent), key)
		require.Equal(t, 1, w.rows(kindUpload), key)
	}
}

func TestSalvageRefusesAReplacedPart(t *testing.T) {
	for _, isStale := range []bool{false, true} {
		w := newWorld(t)
		w.upload("k", 1)
		w.mustOK(w.cmd("k", part(1, 1, 2, 1)))
		row := w.rowOf(kindPart, "k")
		old, _, err := w.Rows.Get(row)
		require.NoError(t, err)
		again, done := part(1, 1, 3, 1), complete(1, 1<<20, 1, 3)
		done.Object.ETag = fmt.Sprintf("%x-1", md5.Sum(again.Part.MD5[:]))
		w.mustOK(w.cmd("k", again))
		w.mustOK(w.cmd("k", done))
		if isStale {
			w.Rows.Put(row, old, false)
		}
		got := w.salvage(true, func(r []byte) bool { return !bytes.Equal(r, row) })
		require.Equal(t, isStale, got["k"].Incomplete)
		require.Equal(t, isStale, w.rows(kindCurrent) == 0)
	}
}

func TestSalvageListsARemovedUpload(t *testing.T) {
	for _, uncertain := range [][]byte{{kindUpload}, {kindPart}, {kindCurrent, kindUpload, kindPart}} {
		w := newWorld(t)
		w.mustOK(w.cmd("k", inline(1, "body")))
		w.upload("k", 2)
		w.mustOK(w.cmd("k", part(2, 1, 3, 1)))
		got := w.salvage(true, func(row []byte) bool { return !bytes.Contains(uncertain, row[:1]) })
		require.Zero(t, w.rows(kindPart))
		require.True(t, got["k"].Incomplete, uncertain)
	}
}

// Regression: gateways loaded no user without seq, and replayed omitted ones from the log entries after it.
func TestSalvageRaisesTheIdentitySeq(t *testing.T) {
	const entry = "log/00000000000000000007"
	for _, tc := range []struct {
		records map[string]string
		want    string
	}{
		{nil, ""},
		{map[string]string{"account/1/1": "{}"}, "1"},
		{map[string]string{entry: "{}"}, "7"},
		{map[string]string{entry: "{}", "seq": "3"}, "7"},
		{map[string]string{entry: "{}", "seq": "9"}, "9"},
	} {
		for _, certain := range []bool{true, false} {
			w := worldWithAllRows(t)
			for name, value := range tc.records {
				row := IdentityRow(name, value)
				w.Rows.Put(row.Key, row.Value, false)
			}
			w.salvage(false, func([]byte) bool { return certain })
			want := IdentityRow("seq", tc.want)
			got, ok, err := w.Rows.Get(want.Key)
			require.NoError(t, err)
			if ok || tc.want != "" {
				require.Equal(t, want.Value, got, tc.records)
			}
		}
	}
}
