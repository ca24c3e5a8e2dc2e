package main

import (
	"cmp"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// shape returns the JSON type of each path in the encoding of a type. A field that may be omitted is "optional".
func shape(t types.Type, path string) map[string]string {
	fields := map[string]string{}
	addShape(fields, t, path, nil)
	return fields
}

func addShape(fields map[string]string, t types.Type, path string, parents []types.Type) {
	if slices.Contains(parents, t) {
		return
	}
	parents = append(parents, t)
	has := func(method string) bool {
		obj, _, _ := types.LookupFieldOrMethod(t, true, nil, method)
		return obj != nil
	}
	switch u := t.Underlying(); {
	case t.String() == "time.Time":
		fields[path] = "time"
	case isA[*types.Pointer](u):
		addShape(fields, u.(*types.Pointer).Elem(), path, parents)
	case has("MarshalJSON"), types.IsInterface(u):
		fields[path] = "any"
	case has("MarshalText"):
		fields[path] = "string"
	case u.String() == "[]byte", u.String() == "[]uint8":
		fields[path] = "base64"
	case isA[*types.Slice](u), isA[*types.Array](u):
		fields[path] = "list"
		addShape(fields, u.(interface{ Elem() types.Type }).Elem(), path+"[]", parents)
	case isA[*types.Map](u):
		fields[path] = "object"
		addShape(fields, u.(*types.Map).Elem(), path+".*", parents)
	case isA[*types.Struct](u):
		fields[path] = "object"
		addFields(fields, u.(*types.Struct), path, parents)
	case isA[*types.Basic](u):
		info := u.(*types.Basic).Info() & (types.IsBoolean | types.IsInteger | types.IsFloat | types.IsString)
		fields[path] = map[types.BasicInfo]string{types.IsBoolean: "bool", types.IsInteger: "integer", types.IsFloat: "number", types.IsString: "string"}[info]
	}
}

func addFields(fields map[string]string, s *types.Struct, path string, parents []types.Type) {
	for i := range s.NumFields() {
		f := s.Field(i)
		tag := strings.Split(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		name, options := path+"."+cmp.Or(tag[0], f.Name()), tag[1:]
		switch {
		case tag[0] == "-":
		case f.Embedded() && tag[0] == "" && shape(f.Type(), "")[""] == "object":
			addShape(fields, f.Type(), path, parents)
		case f.Exported():
			addShape(fields, f.Type(), name, parents)
			if slices.Contains(options, "string") {
				fields[name] = "string"
			}
			if slices.Contains(options, "omitempty") || slices.Contains(options, "omitzero") {
				fields[name] = "optional " + fields[name]
			}
		}
	}
}

func isA[T types.Type](t types.Type) bool {
	_, ok := t.(T)
	return ok
}
