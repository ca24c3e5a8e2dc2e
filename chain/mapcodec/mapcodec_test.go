package mapcodec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec/maptest"
)

// generator makes values by reflection, so that it covers fields that are added later.
type generator struct{ *rand.Rand }

func newGenerator(seed uint64) generator { return generator{rand.New(rand.NewPCG(seed, 0))} }

// value returns a random value. Its outermost collections have n elements.
func (g generator) value(t reflect.Type, n int) reflect.Value {
	v := reflect.New(t).Elem()
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[chain.Code](): // its JSON must be a valid code
		return reflect.ValueOf(chain.Code{K: uint8(3 + g.IntN(3)), M: uint8(1 + g.IntN(2))})
	case t == reflect.TypeFor[chain.Coding](): // it has at least one code, and does not grow with the cluster
		n = 2
		fallthrough
	case kind == reflect.Struct:
		for i := range v.NumField() {
			v.Field(i).Set(g.value(t.Field(i).Type, n))
		}
	case kind == reflect.Array:
		for i := range v.Len() {
			v.Index(i).Set(g.value(t.Elem(), n))
		}
	case kind == reflect.Slice || kind == reflect.Map:
		for range n {
			g.insert(v)
		}
	case kind == reflect.Bool:
		v.SetBool(g.IntN(2) == 0)
	case kind == reflect.String:
		v.SetString(fmt.Sprint(g.Uint32()))
	case v.CanInt():
		v.SetInt(g.Int64())
	default:
		v.SetUint(g.Uint64() >> g.IntN(64))
	}
	return v
}

func (g generator) insert(v reflect.Value) {
	elem := g.value(v.Type().Elem(), g.IntN(3))
	if v.Kind() == reflect.Slice {
		v.Set(reflect.Append(v, elem))
		reflect.Swapper(v.Interface())(g.IntN(v.Len()), v.Len()-1)
		return
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	v.SetMapIndex(g.value(v.Type().Key(), 0), elem)
}

// mutate changes one field, or inserts or deletes one element.
func (g generator) mutate(v reflect.Value) {
	kind, deletes := v.Kind(), g.IntN(4) == 0
	switch {
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[chain.Code]() && v.Type() != reflect.TypeFor[chain.Coding]():
		g.mutate(v.Field(g.IntN(v.NumField())))
		return
	case kind != reflect.Slice && kind != reflect.Map:
		v.Set(g.value(v.Type(), 1))
		return
	case v.Len() == 0 || g.IntN(4) == 0:
		g.insert(v)
	case kind == reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		key, elem := keys[g.IntN(len(keys))], reflect.Value{}
		if !deletes {
			elem = reflect.New(v.Type().Elem()).Elem()
			elem.Set(v.MapIndex(key))
			g.mutate(elem)
		}
		v.SetMapIndex(key, elem)
	case deletes:
		i := g.IntN(v.Len())
		v.Set(reflect.AppendSlice(v.Slice(0, i), v.Slice(i+1, v.Len())))
	default:
		g.mutate(v.Index(g.IntN(v.Len())))
	}
	if v.Len() == 0 && v.Type() != reflect.TypeFor[byChain[chain.Config]]() {
		v.SetZero()
	}
}

func (g generator) newMap(n int) *chain.Map {
	return g.value(reflect.TypeFor[chain.Map](), n).Addr().Interface().(*chain.Map)
}

func mustDecode(t testing.TB, base *chain.Map, b []byte) *chain.Map {
	t.Helper()
	m, err := Decode(base, b)
	require.NoError(t, err)
	return m
}

func TestAppliedChangesEqualTheWholeMap(t *testing.T) {
	seeds := uint64(300)
	if longtest.Short() {
		seeds = 30
	}
	for seed := range seeds {
		g, size := newGenerator(seed), 1+int(seed%5)
		want := g.newMap(size)
		first := mustDecode(t, nil, Encode(nil, want))
		got, all := first, []byte(nil)
		for range 20 {
			for range g.IntN(10) {
				g.mutate(reflect.ValueOf(want).Elem())
			}
			change := Encode(got, want)
			got, all = mustDecode(t, got, change), append(all, change...)
			require.Equal(t, want, got, "seed %d", seed)
		}
		require.Equal(t, want, mustDecode(t, first, all), "seed %d: all changes at once", seed)
		require.Equal(t, newGenerator(seed).newMap(size), first, "seed %d: the base has changed", seed)
	}
}

func TestAChangeDoesNotGrowWithTheMap(t *testing.T) {
	m := newGenerator(1).newMap(500)
	require.Less(t, len(Encode(m, m)), 700, "a field that grows with the cluster belongs in collections")
	next := *m
	next.Nodes, next.Stores = m.Nodes[1:], slices.Clone(m.Stores)
	next.Stores[3].State++
	next.Stores[400].State++
	next.Tablets = slices.Insert(slices.Clone(m.Tablets), 7, chain.Tablet{ID: 1})
	require.Less(t, len(Encode(m, &next)), 1200)
}

func TestAChangeAppliesOnlyToItsBase(t *testing.T) {
	base := maptest.New(chain.ClusterID{1}, 6)
	change := Encode(base, maptest.Next(base, 1))
	twin := maptest.Next(base, 2)
	twin.Version = base.Version
	for _, other := range []*chain.Map{nil, maptest.Next(base, 2), twin, {Version: base.Version}} {
		_, err := Decode(other, change)
		require.ErrorIs(t, err, ErrBase)
	}
	for n := range len(change) {
		_, err := Decode(base, change[:n])
		require.Error(t, err, "%d bytes", n)
	}
	_, err := Decode(base, append([]byte{Format + 1}, change[1:]...))
	require.ErrorContains(t, err, "unknown format 2")
}

// The sample has a whole map and a change.
func TestTheSampleStaysReadable(t *testing.T) {
	sample, err := os.ReadFile("testdata/map-v1.golden")
	require.NoError(t, err)
	text, err := os.ReadFile("testdata/json-v1.golden")
	require.NoError(t, err)
	var want *chain.Map
	require.NoError(t, json.Unmarshal(text, &want))
	require.Equal(t, want, mustDecode(t, nil, sample))
}

func FuzzDecode(f *testing.F) {
	base, next := newGenerator(1).newMap(1), newGenerator(2).newMap(1)
	whole := Encode(nil, base)
	f.Add(whole)
	f.Add(Encode(base, base))
	f.Add(Encode(base, next))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := Decode(base, b); err == nil {
			require.Equal(t, Encode(nil, m), Encode(nil, mustDecode(t, base, Encode(base, m))))
		}
		require.Equal(t, whole, Encode(nil, base))
	})
}

// BenchmarkMap reports the bytes of a map in which one chain has changed. The time is that of sender and receiver together.
func BenchmarkMap(b *testing.B) {
	for _, stores := range []int{maptest.Stores / 10, maptest.Stores} {
		base := maptest.New(chain.ClusterID{1}, stores)
		m := maptest.Next(base, 1)
		run := func(name string, send func(b *testing.B) []byte) {
			b.Run(fmt.Sprintf("disks=%d/%s", stores, name), func(b *testing.B) {
				var size int
				for b.Loop() {
					size = len(send(b))
				}
				b.ReportMetric(float64(size), "bytes")
			})
		}
		from := func(base *chain.Map) func(*testing.B) []byte {
			return func(b *testing.B) []byte {
				encoded := Encode(base, m)
				mustDecode(b, base, encoded)
				return encoded
			}
		}
		run("change", from(base))
		run("whole", from(nil))
		run("json", func(b *testing.B) []byte {
			encoded, err := json.Marshal(m)
			require.NoError(b, err)
			require.NoError(b, json.Unmarshal(encoded, new(chain.Map)))
			return encoded
		})
	}
}

// A node that was locked out, or restored from a backup, has a map without the gossip key.
func TestAChangeNeedsTheTrustOfItsBase(t *testing.T) {
	base := newGenerator(1).newMap(2)
	public := *base
	public.Trust.Gossip = chain.GossipKey{}
	_, err := Decode(&public, Encode(base, base))
	require.ErrorIs(t, err, ErrBase)
}
