package kms

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

// store has records in memory, with short pages and faults.
type store struct {
	objects.Records
	delay time.Duration
	// onCommit, if set, runs in place of a commit.
	onCommit func(commit func() error) error

	mu     sync.Mutex
	values map[string]string
}

func newStore() *store { return &store{values: map[string]string{}} }

func (s *store) clone() *store { return &store{values: maps.Clone(s.values)} }

func (s *store) ScanRecords(ctx context.Context, prefix, after string) (page []objects.Record, more bool, err error) {
	s.mu.Lock()
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if strings.HasPrefix(name, prefix) && name > after {
			page = append(page, objects.Record{Name: name, Value: []byte(s.values[name])})
		}
	}
	s.mu.Unlock()
	return page[:min(len(page), 10)], len(page) > 10, stage.Sleep(ctx, s.delay)
}

func (s *store) CommitRecordsInReserve(_ context.Context, expect objects.Record, changes []objects.Record) error {
	commit := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.values[expect.Name] != string(expect.Value) {
			return &objects.Error{Kind: objects.KindConflict}
		}
		for _, c := range changes {
			s.values[c.Name] = string(c.Value)
		}
		return nil
	}
	if s.onCommit != nil {
		return s.onCommit(commit)
	}
	return commit()
}

// golden has the records of a key that was created under local, moved to fileA with AcceptLoss, and disabled.
func golden(t testing.TB) (db *store, sealed [][]byte) {
	var sample struct {
		Records map[string]string
		Sealed  [][]byte
	}
	require.NoError(t, json.Unmarshal(must(os.ReadFile("testdata/keys-v19.golden")), &sample))
	return &store{values: sample.Records}, sample.Sealed
}

func TestGoldenRecords(t *testing.T) {
	db, sealed := golden(t)
	s := must(load(t.Context(), db))
	again := []objects.Record{s.head.record(), s.keys[appKey].record(), s.versions[string(versionOf(sealed[0]))].record()}
	for _, r := range again {
		require.JSONEq(t, db.values[r.Name], string(r.Value))
	}
	r := gateway(db, fileA, local)
	require.ErrorIs(t, errOf(r.Open(t.Context(), sealed[0], binding)), ErrDisabled)
	require.NoError(t, errOf(r.SetDisabled(t.Context(), appKey, false)))
	requireOpens(t, r, sealed...)
}

func TestSalvageKeepsUncertainRecords(t *testing.T) {
	db, _ := golden(t)
	for name, value := range db.values {
		require.Equal(t, value, string(tablet.OmitIdentity(name, []byte(value), 1)))
	}
}

func TestOnlyTheRecordOfItsVersionMattersToAnObject(t *testing.T) {
	ctx, whole := t.Context(), newStore()
	r := gateway(whole, local)
	first := seal(t, r, s3Key)
	require.NoError(t, errOf(r.Rotate(ctx, s3Key)))
	second := seal(t, r, s3Key)
	for name := range whole.values {
		for _, isLost := range []bool{true, false} {
			db := whole.clone()
			if db.values[name] = "{"; isLost {
				delete(db.values, name)
			}
			r := gateway(db, local)
			if !isLost {
				require.ErrorContains(t, r.Check(ctx), name)
			}
			if name != s3Key.recordName() {
				require.NoError(t, errOf(r.Rotate(ctx, s3Key)))
			}
			for _, sealed := range [][]byte{first, second, seal(t, r, s3Key)} {
				if strings.HasSuffix(name, fmt.Sprintf("%x", versionOf(sealed))) {
					require.ErrorIs(t, errOf(r.Open(ctx, sealed, binding)), ErrUnavailable)
				} else {
					requireOpens(t, r, sealed)
				}
			}
		}
	}
}

func FuzzRecord(f *testing.F) {
	whole, sealed := golden(f)
	for name, value := range whole.values {
		f.Add(name, value)
	}
	f.Fuzz(func(t *testing.T, name, value string) {
		db := whole.clone()
		db.values[name] = value
		r := gateway(db, fileA, local)
		t.Log(r.Check(t.Context()), errOf(r.SetDisabled(t.Context(), appKey, false)), r.Rewrap(t.Context()))
		if plain, err := r.Open(t.Context(), sealed[0], binding); err != nil {
			require.NotErrorIs(t, err, ErrAltered, "the object is intact")
		} else {
			require.Equal(t, dataKey, plain)
		}
	})
}
