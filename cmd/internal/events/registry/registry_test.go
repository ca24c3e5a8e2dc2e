package registry

import (
	"bytes"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

func newRegistry(records objects.Records, secrets ...[32]byte) *Registry {
	return New(Config{Records: records, Secrets: func() [][32]byte { return secrets }, Allowed: func() bool { return true }})
}

func newRecords() objects.Records {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	return backend
}

func put(t *testing.T, r *Registry, namespace, name string, e *Entry) {
	require.NoError(t, r.Update(t.Context(), namespace, name, func(*Entry) (*Entry, error) { return e, nil }))
}

func get(t *testing.T, r *Registry, namespace, name string) Entry {
	e, err := r.Get(t.Context(), namespace, name)
	require.NoError(t, err)
	return e
}

func TestEntriesAreSealedAndKeptApart(t *testing.T) {
	records := newRecords()
	r := newRegistry(records, [32]byte{1})
	put(t, r, "a", "x/1", &Entry{Public: []byte(`{ "host": "<a>" }`), Secret: []byte("hush")})
	put(t, r, "ab", "y", &Entry{})
	list, err := r.List(t.Context(), "a")
	require.NoError(t, err)
	require.Equal(t, []Entry{{Name: "x/1", Public: []byte(`{"host":"\u003ca\u003e"}`), Secret: []byte("hush")}}, list)
	_, err = r.Get(t.Context(), "a", "x")
	require.ErrorIs(t, err, ErrNotFound)

	page, _, err := records.ScanRecords(t.Context(), "sealed/a/", "")
	require.NoError(t, err)
	require.NotContains(t, string(page[0].Value), "hush")
	require.NotContains(t, string(page[0].Value), "aHVza")
	changed := objects.Record{Name: page[0].Name, Value: bytes.Replace(page[0].Value, []byte("host"), []byte("evil"), 1)}
	require.NoError(t, records.CommitRecords(t.Context(), page[0], []objects.Record{changed}))
	require.ErrorIs(t, get(t, r, "a", "x/1").Err, errNoSecret, "the secret belongs to its public part")

	put(t, r, "a", "x/1", nil)
	_, err = r.Get(t.Context(), "a", "x/1")
	require.ErrorIs(t, err, ErrNotFound)
}

func TestResealLeavesNothingUnderAnEarlierSecret(t *testing.T) {
	records, old, current, lost := newRecords(), [32]byte{1}, [32]byte{2}, [32]byte{3}
	put(t, newRegistry(records, old), "a", "x", &Entry{Secret: []byte("one")})
	put(t, newRegistry(records, lost), "a", "y", &Entry{Public: []byte("7"), Secret: []byte("two")})
	put(t, newRegistry(records, old), "b", "z", &Entry{Secret: []byte("three")})
	require.NoError(t, newRegistry(records, current, old).Reseal(t.Context()))

	require.Equal(t, "one", string(get(t, newRegistry(records, current), "a", "x").Secret))
	require.Equal(t, "three", string(get(t, newRegistry(records, current), "b", "z").Secret))
	require.Error(t, get(t, newRegistry(records, old), "a", "x").Err)
	require.Equal(t, Entry{Name: "y", Public: []byte("7"), Err: errNoSecret}, get(t, newRegistry(records, current), "a", "y"))
	require.Equal(t, "two", string(get(t, newRegistry(records, lost), "a", "y").Secret), "it may still be found")
}

func TestConcurrentUpdatesLoseNone(t *testing.T) {
	const writers = 8
	r := newRegistry(newRecords(), [32]byte{1})
	put(t, r, "a", "x", &Entry{})
	var group sync.WaitGroup
	for i := range writers {
		group.Go(func() {
			assert.NoError(t, r.Update(t.Context(), "a", "x", func(old *Entry) (*Entry, error) {
				return &Entry{Secret: strconv.AppendInt(old.Secret, int64(i), 10)}, nil
			}))
		})
	}
	group.Wait()
	require.Len(t, get(t, r, "a", "x").Secret, writers)
}

func TestNothingIsWrittenBeforeTheUpgrade(t *testing.T) {
	r := New(Config{Allowed: func() bool { return false }})
	require.ErrorIs(t, r.Update(t.Context(), "a", "x", nil), ErrNeedsUpgrade)
}

// The sample must never change.
const sampleRecord = `{"format":1,"public":{"host":"h"},"sealed":"JQ56/Qao1b09xvd8iLKPEeb9DbQJpt58k0x1fLZ5yDw="}`

func FuzzOpen(f *testing.F) {
	secrets := [][32]byte{{1}}
	want := Entry{Name: "x", Public: []byte(`{"host":"h"}`), Secret: []byte("hush")}
	f.Add(sampleRecord)
	f.Fuzz(func(t *testing.T, value string) {
		e, _ := open(objects.Record{Name: "sealed/a/x", Value: []byte(value)}, secrets)
		if e.Err == nil || value == sampleRecord {
			require.Equal(t, want, e)
		}
	})
}
