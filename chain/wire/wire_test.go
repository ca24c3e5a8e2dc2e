package wire

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the golden file; see FORMAT.md for the changes that are allowed")

// samples returns a filled message of every type, by name. The name begins with the kind of message.
func samples(seed int) map[string]any {
	all := map[string]any{"reply": filled[Reply](seed)}
	add := func(kind string, x any, types ...any) {
		for _, t := range types {
			kind += "/" + strings.TrimPrefix(reflect.TypeOf(t).String(), "*")
		}
		all[kind] = x
	}
	inner := map[reflect.Type][]any{
		reflect.TypeFor[data.Packet](): bodies, reflect.TypeFor[data.Datagram](): bodies,
		reflect.TypeFor[Propose](): actions, reflect.TypeFor[Query](): asks,
	}
	for _, outer := range slices.Concat(indexMessages, dataMessages, calls) {
		paths := [][]any{{outer}}
		if list := inner[reflect.TypeOf(outer)]; list != nil {
			paths = nil
			for _, t := range list {
				paths = append(paths, []any{outer, t})
			}
		}
		for _, path := range paths {
			if _, ok := outer.(Call); ok {
				add("request", filled[Request](seed, path...), path...)
			} else {
				add("envelope", filled[chain.Envelope](seed, path...), path...)
			}
		}
	}
	return all
}

func encodeAny(t testing.TB, x any) (head, payload []byte) {
	switch x := x.(type) {
	case Request:
		return EncodeRequest(x)
	case Reply:
		return EncodeReply(x)
	}
	head, payload, err := EncodeEnvelope(x.(chain.Envelope))
	require.NoError(t, err)
	return head, payload
}

// decodeLike decodes a message of the same kind as x.
func decodeLike(x any, head, payload []byte) (any, error) {
	switch x.(type) {
	case Request:
		return DecodeRequest(head, payload)
	case Reply:
		return DecodeReply(head, payload)
	}
	env, _, err := DecodeEnvelope(head, payload)
	return env, err
}

func requireRoundTrip(t testing.TB, x any, name string) {
	t.Helper()
	head, payload := encodeAny(t, x)
	got, err := decodeLike(x, head, payload)
	require.NoError(t, err, name)
	require.Equal(t, x, got, name)
}

func TestEveryFieldSurvives(t *testing.T) {
	for seed := range 16 {
		for name, x := range samples(seed) {
			requireRoundTrip(t, x, name)
		}
	}
}

// declared returns the types of a package that have a method, or embed a type, with one of these names.
func declared(t *testing.T, dir string, names ...string) (found []string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(f, func(n ast.Node) bool {
			if fn, ok := n.(*ast.FuncDecl); ok && fn.Recv != nil && slices.Contains(names, fn.Name.Name) {
				found = append(found, strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*"))
			}
			if spec, ok := n.(*ast.TypeSpec); ok && embeds(spec.Type, names) {
				found = append(found, spec.Name.Name)
			}
			return true
		})
	}
	return slices.DeleteFunc(found, func(name string) bool { return slices.Contains(names, name) })
}

func embeds(typ ast.Expr, names []string) bool {
	s, ok := typ.(*ast.StructType)
	return ok && slices.ContainsFunc(s.Fields.List, func(f *ast.Field) bool {
		return f.Names == nil && slices.Contains(names, types.ExprString(f.Type))
	})
}

func TestListsAreComplete(t *testing.T) {
	check := func(list []any, want []string) {
		var got []string
		for _, x := range list {
			got = append(got, reflect.Indirect(reflect.ValueOf(x)).Type().Name())
		}
		require.ElementsMatch(t, want, got, "encode the new type, and list it in fill_test.go")
	}
	check(indexMessages, declared(t, "../index", "MsgEpoch", "Channel"))
	check(dataMessages, declared(t, "../data", "LinkHeader"))
	check(bodies, declared(t, "../data", "isBody"))
	check(asks, declared(t, "../tablet", "isAsk"))
	check(actions, declared(t, "../tablet", "isAction"))
	check(calls, declared(t, ".", "isCall"))
}

// The machines and the store take nil for "no payload", "last page" and "checksums unknown".
func TestNilEmptyAndExtremeValuesSurvive(t *testing.T) {
	for _, b := range [][]byte{nil, {}, bytes.Repeat([]byte{7}, 1<<15)} {
		page := index.Page{Rows: []index.Row{{}, {Key: b, Value: b, Payload: b}}, Next: b}
		requireRoundTrip(t, chain.Envelope{Msg: &index.PageReply{From: b, Page: page}}, "page")
		requireRoundTrip(t, chain.Envelope{Msg: &index.Append{Entries: []*index.Entry{{}, {Body: b, Payload: b}}}}, "entry")
		requireRoundTrip(t, Request{Call: Query{tablet.Query{Ask: tablet.AskReleases{After: b, Max: -1}}}}, "query")
	}
	for _, sums := range []data.Sums{nil, {}, {0, math.MaxUint32}} {
		requireRoundTrip(t, chain.Envelope{Msg: data.Packet{Body: data.MsgBacklog{Copy: []data.Chunk{{Sums: sums}}}}}, "sums")
	}
	for _, msg := range indexMessages {
		requireRoundTrip(t, chain.Envelope{Msg: msg}, "zero message")
	}
	for _, b := range bodies {
		requireRoundTrip(t, chain.Envelope{Msg: data.Datagram{Body: b.(data.Body)}}, "zero body")
	}
	requireRoundTrip(t, chain.Envelope{Msg: &index.Ack{Received: math.MaxUint64, Free: math.MinInt64}}, "extremes")
	requireRoundTrip(t, Reply{}, "success")
	requireRoundTrip(t, Reply{Result: &tablet.Result{
		Object: &tablet.ObjectResult{Object: tablet.Object{VersionID: tablet.NullVersion}},
		Bucket: &tablet.BucketRow{}, PartList: &tablet.PartList{}, List: &tablet.ListResult{Items: []tablet.ListItem{{}}},
	}}, "empty rows")
}

func TestChunkBytesAreNotCopied(t *testing.T) {
	b := make([]byte, chain.MaxFrame)
	for _, x := range []any{
		chain.Envelope{Msg: data.Packet{Body: data.MsgFrame{Bytes: b}}},
		chain.Envelope{Msg: data.Datagram{Body: data.MsgPiece{Bytes: b}}},
		Request{Call: WriteChunk{Bytes: b}},
		Reply{Bytes: b},
	} {
		head, payload := encodeAny(t, x)
		require.Less(t, len(head), smallHead)
		got, err := decodeLike(x, head, payload)
		require.NoError(t, err)
		_, payload = encodeAny(t, got)
		require.Same(t, &b[0], &payload[0])
	}
}

func TestKindsAndLanes(t *testing.T) {
	for name, x := range samples(0) {
		if env, ok := x.(chain.Envelope); ok {
			_, kind, err := DecodeEnvelope(encodeAny(t, env))
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(name, "envelope/"+kind.String()+"."), name)
			overtakes := name == "envelope/data.Hello" || name == "envelope/data.Ack"
			require.Equal(t, kind == chain.KindData && !overtakes || name == "envelope/index.PageReply", IsBulk(env), name)
		}
	}
}

func TestBadInput(t *testing.T) {
	for _, msg := range []any{nil, "text", &data.Ack{}, data.Packet{}, index.Ack{}, &index.Channel{}} {
		_, _, err := EncodeEnvelope(chain.Envelope{Msg: msg})
		require.ErrorContains(t, err, "unknown or incomplete message", "%T", msg)
	}
	for _, c := range []struct {
		like any
		head []byte
		want string
	}{
		{chain.Envelope{}, nil, "unknown version"},
		{Reply{}, []byte{version + 1}, "unknown version"},
		{chain.Envelope{}, []byte{version, 15<<3 | 2, 0}, "unknown message"},
		{Request{}, []byte{version, 15<<3 | 2, 0}, "unknown call"},
		{Request{}, []byte{version, 2<<3 | 2, 9}, "field 2 is truncated"},
		{Reply{}, []byte{version, 1<<3 | 2, 3, 1 << 3, 0x80, 2}, "256, want at most 255"},
		{Reply{}, []byte{version, 1 << 3, 1}, "not bytes"},
		{Reply{}, append([]byte{version}, bytes.Repeat([]byte{4<<3 | 2, 0}, codec.MaxList+1)...), "elements"},
	} {
		_, err := decodeLike(c.like, c.head, nil)
		require.ErrorAs(t, err, new(*codec.Error))
		require.ErrorContains(t, err, c.want)
	}
}

func TestUnknownFieldsAreIgnored(t *testing.T) {
	for name, x := range samples(0) {
		head, payload := encodeAny(t, x)
		got, err := decodeLike(x, append(head, 15<<3, 1), payload)
		require.NoError(t, err)
		require.Equal(t, x, got, name)
	}
}

// The file has a sample of each message as it is now, and keeps those of earlier releases.
func TestGolden(t *testing.T) {
	const path = "testdata/messages.golden"
	all := samples(0)
	format := func(name string, x any) string {
		head, payload := encodeAny(t, x)
		return strings.TrimSpace(fmt.Sprintln(name, hex.EncodeToString(head), hex.EncodeToString(payload)))
	}
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(file)), "\n")
	for _, line := range lines {
		fields := strings.Split(line+" ", " ")
		head, err := hex.DecodeString(fields[1])
		require.NoError(t, err)
		payload, err := hex.DecodeString(fields[2])
		require.NoError(t, err)
		x, err := decodeLike(all[fields[0]], head, payload)
		require.NoError(t, err, fields[0])
		require.Equal(t, line, format(fields[0], x), "a field has changed its meaning")
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if line := format(name, all[name]); !slices.Contains(lines, line) {
			require.True(t, *update, "the format of %s has changed: see FORMAT.md", name)
			file = append(file, line+"\n"...)
			require.NoError(t, os.WriteFile(path, file, 0o644))
		}
	}
}

// FuzzDecode checks that no input causes a panic, and that what was decoded can be sent on.
func FuzzDecode(f *testing.F) {
	for _, x := range samples(0) {
		head, payload := encodeAny(f, x)
		f.Add(head, payload)
	}
	f.Fuzz(func(t *testing.T, head, payload []byte) {
		for _, like := range []any{chain.Envelope{}, Request{}, Reply{}} {
			if x, err := decodeLike(like, head, payload); err == nil {
				head, payload := encodeAny(t, x)
				_, err := decodeLike(like, head, payload)
				require.NoError(t, err)
			}
		}
	})
}
