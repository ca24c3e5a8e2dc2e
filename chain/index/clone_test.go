package index

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// immutable lists the types that a replica and its clone may share. If a Replica gets a new type of
// pointer, slice or map, the test fails until Clone copies it or it is listed here as immutable.
var immutable = map[reflect.Type]bool{
	reflect.TypeFor[*Entry]():            true,
	reflect.TypeFor[*Hello]():            true,
	reflect.TypeFor[*LeaseRequest]():     true,
	reflect.TypeFor[*PageRequest]():      true,
	reflect.TypeFor[*chain.Tablet]():     true,
	reflect.TypeFor[[]byte]():            true,
	reflect.TypeFor[[]chain.ReplicaID](): true, // of a configuration
	reflect.TypeFor[Answer]():            true,
}

// notCopied lists the fields that a clone does not copy.
var notCopied = map[string]bool{
	".machine": true, ".cfg.Machine": true, ".out.effects": true,
	".cfg.Recovered": true, // cleared when the replica is created
}

// leaf is a field without fields of its own.
type leaf struct {
	path, owner, field string
	v                  reflect.Value
}

// reach makes an unexported field readable and writable.
func reach(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
}

// fill sets everything under v to a non-zero value and calls visit for each leaf. Slices and maps
// get one element; nil pointers get a target.
func fill(path, owner, field string, v reflect.Value, n *int64, visit func(leaf)) {
	v = reach(v)
	*n++
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			fill(path+"."+f.Name, v.Type().Name(), f.Name, v.Field(i), n, visit)
		}
		return
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(path+"*", owner, field, v.Elem(), n, visit)
		return
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		fill(path+"[]", owner, field, v.Index(0), n, visit)
		return
	case reflect.Array:
		fill(path+"[]", owner, field, v.Index(0), n, visit)
		return
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(path+"{k}", owner, field, key, n, func(leaf) {})
		fill(path+"{v}", owner, field, value, n, func(leaf) {})
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(fmt.Sprint("s", *n))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(1 + *n%100)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(1 + *n%100))
	case reflect.Interface:
		if v.Type() == reflect.TypeFor[Answer]() {
			v.Set(reflect.ValueOf(fmt.Sprint("a", *n)))
		}
	default:
		panic("a field of kind " + v.Kind().String())
	}
	visit(leaf{path, owner, field, v})
}

// filled returns a replica in which every field is non-zero.
func filled(visit func(leaf)) *Replica {
	r := &Replica{}
	var n int64
	v := reflect.ValueOf(r).Elem()
	for i := range v.NumField() {
		f := v.Type().Field(i)
		fill("."+f.Name, "Replica", f.Name, v.Field(i), &n, visit)
	}
	r.cfg.Recovered = Recovered{}
	return r
}

// compare fails if b differs from a or shares mutable data with it.
func compare(t *testing.T, path string, a, b reflect.Value) {
	a, b = reach(a), reach(b)
	if notCopied[path] {
		return
	}
	switch a.Kind() {
	case reflect.Struct:
		for i := range a.NumField() {
			compare(t, path+"."+a.Type().Field(i).Name, a.Field(i), b.Field(i))
		}
		return
	case reflect.Pointer, reflect.Slice, reflect.Map:
		require.False(t, a.IsNil(), "%s is not set", path)
		require.Equal(t, immutable[a.Type()], a.Pointer() == b.Pointer(), "%s of type %s: shared, or copied unnecessarily", path, a.Type())
	}
	switch a.Kind() {
	case reflect.Pointer:
		compare(t, path+"*", a.Elem(), b.Elem())
	case reflect.Slice:
		require.Equal(t, a.Len(), b.Len(), path)
		compare(t, path+"[]", a.Index(0), b.Index(0))
	default:
		require.Equal(t, a.Interface(), b.Interface(), path)
		require.False(t, a.IsZero(), "%s is not set", path)
	}
}

func TestCloneCopiesEveryField(t *testing.T) {
	r := filled(func(leaf) {})
	m := &words{}
	c := r.Clone(m)
	require.Same(t, m, c.machine)
	require.Same(t, m, c.cfg.Machine)
	a, b := reflect.ValueOf(r).Elem(), reflect.ValueOf(c).Elem()
	for i := range a.NumField() {
		compare(t, "."+a.Type().Field(i).Name, a.Field(i), b.Field(i))
	}
}

// TestFingerprintSeesEveryField zeroes one field at a time.
func TestFingerprintSeesEveryField(t *testing.T) {
	var leaves []leaf
	r := filled(func(l leaf) { leaves = append(leaves, l) })
	r.now.Mono = 0
	r.writes.pending[0].token, r.writes.last = 5, 1000
	print := func() Hash {
		var h Hash
		r.Fingerprint(&h)
		return h
	}
	before := print()
	require.Equal(t, before, print())
	require.Greater(t, len(leaves), 100)
	for _, l := range leaves {
		old := reflect.New(l.v.Type()).Elem()
		old.Set(l.v)
		l.v.SetZero()
		changed := print() != before
		l.v.Set(old)
		if strings.HasPrefix(l.path, ".cfg.") || l.path == ".writes.last" {
			continue // cfg is the same in every state; other tokens are relative to token
		}
		if hidden(l) {
			require.False(t, changed, l.path)
			continue
		}
		require.True(t, changed, "%s does not affect the fingerprint", l.path)
	}
}

// hidden reports whether ruleOf ignores the leaf or the field that contains it, or whether the leaf
// is part of an entry that the entry's digest covers.
func hidden(l leaf) bool {
	parts := strings.FieldsFunc(l.path, func(r rune) bool { return strings.ContainsRune(".*[]{}", r) })
	if ruleOf("Replica", parts[0]) == ignored || ruleOf(l.owner, l.field) == ignored {
		return true
	}
	if l.owner == "Entry" || strings.Contains(l.path, ".e*") {
		return !strings.Contains(l.path, ".e*.Digest") && !strings.Contains(l.path, ".e*.Seq") &&
			!strings.Contains(l.path, ".e*.Epoch") && !strings.Contains(l.path, ".e*.Body")
	}
	return false
}
