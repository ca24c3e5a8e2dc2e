package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// sentinel matches the names of error variables such as errNotFound, which are never nil.
var sentinel = regexp.MustCompile(`^([a-z]\w*\.)?[eE]rr[A-Z]\w*$`)

// proven lists errors that the test below cannot prove to be set, with the reason why they are.
var proven = map[string]string{
	"cmd/internal/secrets/keys/newest.go f.Err":                   "keys.ErrNoKeys means that every directory has one",
	"cmd/internal/rig/process/torture/siege_verdict.go p.failure": "it is set with the first failed operation",
	"objectd/gc/worker.go j.err":                                  "only a job with an error is handed over",
	"objectd/node.go last":                                        "a node has a disk, and none opened",
}

// TestNothingWrapsANilError finds calls of fmt.Errorf that may wrap a nil error with %w, which
// prints "%!w(<nil>)". A wrapped error must be a parameter, an element of a list or a sentinel, or
// the function must compare it with nil.
func TestNothingWrapsANilError(t *testing.T) {
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
				for _, e := range unproven(fn) {
					name := strings.TrimPrefix(filepath.ToSlash(path), root+"/") + " " + types.ExprString(e)
					if proven[name] == "" {
						t.Errorf("%s: %s may be nil where it is wrapped with %%w", set.Position(e.Pos()), name)
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// unproven returns the errors that a function wraps and that may be nil.
func unproven(fn *ast.FuncDecl) (out []ast.Expr) {
	var wrapped []ast.Expr
	known := map[string]bool{"ctx.Err()": true, "context.Cause(ctx)": true} // called after the context has ended
	ast.Inspect(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if types.ExprString(n.Y) == "nil" {
				known[types.ExprString(n.X)] = true
			}
		case *ast.RangeStmt:
			if n.Value != nil {
				known[types.ExprString(n.Value)] = true
			}
		case *ast.FuncType:
			for _, p := range n.Params.List {
				for _, name := range p.Names {
					known[name.Name] = true
				}
			}
		case *ast.CallExpr:
			switch types.ExprString(n.Fun) {
			case "errors.Is", "errors.As":
				known[types.ExprString(n.Args[0])] = true
			case "fmt.Errorf":
				wrapped = append(wrapped, wraps(n)...)
			}
		}
		return true
	})
	for _, e := range wrapped {
		if s := types.ExprString(e); !known[s] && !sentinel.MatchString(s) && !strings.HasPrefix(s, "errors.New(") {
			out = append(out, e)
		}
	}
	return out
}

var verb = regexp.MustCompile(`%[-+# 0]*[\d.]*([a-zA-Z%])`)

// wraps returns the arguments of a call of fmt.Errorf that its %w verbs print.
func wraps(call *ast.CallExpr) (out []ast.Expr) {
	lit, ok := call.Args[0].(*ast.BasicLit)
	if !ok {
		return nil
	}
	format, err := strconv.Unquote(lit.Value)
	if err != nil {
		return nil
	}
	arg := 1
	for _, m := range verb.FindAllStringSubmatch(format, -1) {
		if m[1] == "w" && arg < len(call.Args) {
			out = append(out, call.Args[arg])
		}
		if m[1] != "%" {
			arg++
		}
	}
	return out
}
