package main

import (
	"cmp"
	"encoding"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

const (
	adminPage   = "../../docs/reference/admin-api.md"
	adminSource = "../internal/manage/adminapi/*.go"
)

// sharedNames has the names on the page for types of other packages whose own name says too little.
var sharedNames = map[string]string{"audit.Entry": "AuditEntry", "bucketspec.Result": "AppliedBucket", "bucketspec.Spec": "BucketSpec"}

func TestReferenceOfTheAdminAPI(t *testing.T) {
	r := &adminReference{t: t, comments: map[string]string{}, sections: map[string]string{}, shared: map[string]reflect.Type{}}
	r.readComments()
	operations := tableHead("request", "body", "response", "what it does")
	for _, route := range adminapi.Routes() {
		operations += r.operationRow(route)
	}
	r.typeName(reflect.TypeFor[adminapi.Problem]())
	var types string
	for _, name := range slices.Sorted(maps.Keys(r.sections)) {
		types += r.sections[name]
	}
	checkPage(t, adminPage, map[string]string{"operations": operations, "types": types})
	r.checkSharedTypes()
}

// adminReference describes the admin API from its table of operations and the comments of package adminapi.
type adminReference struct {
	t *testing.T
	// comments has the text for each TYPE, TYPE.FIELD, and path of an operation.
	comments map[string]string
	// sections has the types that were met. shared has those of other packages, which the page describes by hand.
	sections map[string]string
	shared   map[string]reflect.Type
}

func (r *adminReference) readComments() {
	files, err := filepath.Glob(adminSource)
	require.NoError(r.t, err)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		require.NoError(r.t, err)
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok {
				r.readDeclaration(decl)
			}
		}
	}
}

func (r *adminReference) readDeclaration(decl *ast.GenDecl) {
	var typ string
	for node := range ast.Preorder(decl) {
		switch n := node.(type) {
		case *ast.TypeSpec:
			typ = n.Name.Name
			r.comments[typ] = decl.Doc.Text()
		case *ast.Field:
			for _, name := range n.Names {
				r.comments[typ+"."+name.Name] = cmp.Or(predicate(n.Doc.Text()), strings.TrimSpace(n.Comment.Text()))
			}
		case *ast.BasicLit:
			path, _ := strconv.Unquote(n.Value) // other literals are no paths
			if strings.HasPrefix(path, "/v1/") {
				summary, _, _ := strings.Cut(predicate(decl.Doc.Text()), ". ")
				r.comments[path] = summary
			}
		}
	}
}

var (
	commentSubject = regexp.MustCompile(`^\w+ ((is|has|counts|reports) )?`)
	pageLink       = regexp.MustCompile(`\]\((\w)`)
)

// predicate turns a comment such as "Size is the length." into the text of a cell, "the length".
func predicate(comment string) string {
	line := strings.Join(strings.Fields(comment), " ")
	return strings.TrimSuffix(commentSubject.ReplaceAllString(line, ""), ".")
}

// text returns a comment for the page. The links of comments start at the root of the module.
func (r *adminReference) text(key string) string {
	fromRoot := pageLink.ReplaceAllString(r.comments[key], "](../../$1")
	return strings.NewReplacer("../../docs/reference/", "", "../../docs/", "../").Replace(fromRoot)
}

func (r *adminReference) operationRow(route *adminapi.Route) string {
	request := codeSpan(route.Methods[0] + " " + route.Path)
	for _, method := range route.Methods[1:] {
		request += " or " + codeSpan(method)
	}
	body := "none"
	if route.HasBody() {
		body = r.typeName(route.In)
	}
	if route.IsBodyOptional {
		body = "none, or " + body
	}
	if route.MaxBody != adminapi.DefaultMaxBody {
		body += fmt.Sprintf(", up to %g MiB", float64(route.MaxBody)/(1<<20))
	}
	summary := r.text(route.Path)
	require.NotEmpty(r.t, summary, "the operation of %s needs a comment", route.Path)
	if route.Methods[0] == "GET" || route.Replay == adminapi.ReplayAllowed {
		summary += "; may be replayed"
	}
	return tableRow(request, body, r.typeName(route.Out), summary)
}

// typeName returns how the page names the JSON of a type. It adds the sections of the structs in it.
func (r *adminReference) typeName(typ reflect.Type) string {
	switch kind := typ.Kind(); {
	case kind == reflect.Pointer:
		return r.typeName(typ.Elem())
	case typ == reflect.TypeFor[time.Time]():
		return "time"
	case typ == reflect.TypeFor[[]byte]():
		return "base64"
	case typ == reflect.TypeFor[struct{}]():
		return "`{}`"
	case kind == reflect.String, typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "text"
	case kind == reflect.Bool:
		return "boolean"
	case kind == reflect.Slice:
		return "list of " + r.typeName(typ.Elem())
	case kind == reflect.Map:
		return "object of " + r.typeName(typ.Elem())
	case kind != reflect.Struct:
		return "number"
	}
	name := cmp.Or(sharedNames[typ.String()], typ.Name())
	if !isAdminType(typ) {
		r.shared[name] = typ
	} else if r.sections[name] == "" {
		r.sections[name] = fmt.Sprintf("### %s\n\n%s\n%s%s\n", name, r.text(name), tableHead("field", "type", "meaning"), r.fieldRows(typ))
	}
	return fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
}

func isAdminType(typ reflect.Type) bool {
	return typ.PkgPath() == reflect.TypeFor[adminapi.Status]().PkgPath()
}

func (r *adminReference) fieldRows(typ reflect.Type) (rows string) {
	for f := range typ.Fields() {
		switch name, isOptional := r.jsonName(f); {
		case f.Anonymous && isAdminType(f.Type):
			rows += r.fieldRows(f.Type)
		case f.Anonymous:
			rows += tableRow("all fields of", r.typeName(f.Type), "")
		case isOptional:
			rows += tableRow(codeSpan(name), "optional "+r.typeName(f.Type), r.text(typ.Name()+"."+f.Name))
		default:
			rows += tableRow(codeSpan(name), r.typeName(f.Type), r.text(typ.Name()+"."+f.Name))
		}
	}
	return rows
}

func (r *adminReference) jsonName(f reflect.StructField) (name string, isOptional bool) {
	name, _, isOptional = strings.Cut(f.Tag.Get("json"), ",")
	require.True(r.t, name != "" || f.Anonymous, "%s needs a name in JSON", f.Name)
	return name, isOptional
}

// checkSharedTypes requires that each table which is written by hand lists all fields in their order, and marks the optional ones.
func (r *adminReference) checkSharedTypes() {
	page, err := os.ReadFile(adminPage)
	require.NoError(r.t, err)
	delete(r.shared, "AuditEntry") // the manual has it with the audit log
	for _, typ := range slices.Collect(maps.Values(r.shared)) {
		r.fieldRows(typ) // adds the types of its fields
	}
	for name, typ := range r.shared {
		want := "\n### " + name + `\n\n\| field \| \|\n.*\n`
		for f := range typ.Fields() {
			field, isOptional := r.jsonName(f)
			want += `\| ` + codeSpan(field) + ` \| `
			if isOptional {
				want += "optional: "
			}
			want += `.*\n`
		}
		require.True(r.t, regexp.MustCompile(want+`(\n|$)`).Match(page), "%s: the table of %s must list the fields of %s", adminPage, name, typ)
	}
}
