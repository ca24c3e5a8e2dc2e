package main

import (
	"go/constant"
	"go/types"
	"maps"
	"slices"

	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

// A document is a Go type, or a map with constant keys, whose values reach package encoding/json.
type document struct {
	// Name identifies it in messages.
	Name string
	// Input is set if the binary decodes it.
	Input bool
	// Streamed is set if it passes through an Encoder, a Decoder or an HTTP handler, as all that scripts see does.
	// Stored files and messages between nodes do not.
	Streamed bool
	// Fields has the JSON type of every path, such as .stores[].id.
	Fields map[string]string
}

// sinks has the functions that encode or decode their argument of type any.
var sinks = map[string]document{
	"(*encoding/json.Encoder).Encode": {Streamed: true},
	"(*encoding/json.Decoder).Decode": {Streamed: true, Input: true},
	"encoding/json.Marshal":           {},
	"encoding/json.MarshalIndent":     {},
	"encoding/json.Unmarshal":         {Input: true},
}

// documents follows the arguments of the sinks back to the places where they became interface values.
func (t *tree) documents() []document {
	prog, _ := ssautil.Packages(t.binary, ssa.InstantiateGenerics)
	prog.Build()
	f := newFlow(prog)
	found := map[string]document{}
	for _, call := range f.calls {
		callee := call.Common().StaticCallee()
		if callee == nil {
			continue
		}
		sink, ok := sinks[callee.String()]
		if !ok {
			continue
		}
		args := call.Common().Args
		sources := f.sources(args[slices.IndexFunc(args, func(v ssa.Value) bool { return types.IsInterface(v.Type()) })])
		for _, v := range sources {
			for _, d := range f.describe(v) {
				key := map[bool]string{true: "in ", false: "out "}[sink.Input] + d.Name
				d.Input, d.Streamed = sink.Input, sink.Streamed || isHandler(call.Parent()) || found[key].Streamed
				found[key] = d
			}
		}
	}
	var all []document
	for _, key := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[key])
	}
	return all
}

func isHandler(f *ssa.Function) bool {
	return slices.ContainsFunc(f.Params, func(p *ssa.Parameter) bool { return p.Type().String() == "net/http.ResponseWriter" })
}

// describe returns the documents of a value. Each entry of a map with constant keys is a document of its own.
func (f *flow) describe(v ssa.Value) (docs []document) {
	if m, ok := v.(*ssa.MakeMap); ok {
		for _, r := range *m.Referrers() {
			if entry, ok := r.(*ssa.MapUpdate); ok {
				docs = append(docs, f.describeEntry(entry)...)
			}
		}
		if len(docs) > 0 {
			return docs
		}
	}
	typ := v.Type()
	if p, ok := typ.(*types.Pointer); ok {
		typ = p.Elem()
	}
	return []document{{Name: typ.String(), Fields: shape(typ, "")}}
}

func (f *flow) describeEntry(entry *ssa.MapUpdate) (docs []document) {
	for _, value := range f.sources(entry.Value) {
		// A key that is a parameter cannot be paired with its value, so the value stands alone.
		path := ""
		if key, ok := entry.Key.(*ssa.Const); ok && key.Value.Kind() == constant.String {
			path = "." + constant.StringVal(key.Value)
		}
		docs = append(docs, document{Name: value.Type().String() + " in a map" + path, Fields: shape(value.Type(), path)})
	}
	return docs
}
