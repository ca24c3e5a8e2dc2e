package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// textReaders lists the functions that may look into the text of a message, each with its reason.
var textReaders = map[string]string{
	// Another program offers only the text.
	"objectd/store/internal/rows.markCorruption": "Pebble",
	"manage/adminapi.isClosed":                   "net/http",
	"manage/adminapi.responseError":              "net/http",
	"manage/provision.explain":                   "the parser of YAML",
	"copying/s3client.mentionsEncryption":        "other stores",
	"secrets/rootkey.saysKeyIsMissing":           "Vault",

	// Release 0.3 sends only the text.
	"console/cluster.notesHostRisk": "the notes of a forecast",
	"manage/iamclient.codeInText":   "IAM's code in a refusal",
	"master/client.isRemote":        "the errors of calls between nodes",

	// The text decides only about more text.
	"cli/rescue.explainOverrides": "explains flags that the error names",
	"master/client.sendHeartbeat": "does not repeat a line",
	"migrate.follow":              "does not repeat a line",
}

var (
	notProduct = regexp.MustCompile(`^\..|^(bench|cmd/e2e|cmd/internal/rig)$|(test|testdata|_test\.go)$`)
	// matcher has the functions of strings, bytes and regexp that search a text.
	matcher = regexp.MustCompile(`^(Contains(Any)?|Has(Pre|Suf)fix|Cut((Pre|Suf)fix)?|Index|EqualFold|MatchString|FindString\w*)$`)
	words   = regexp.MustCompile(`[a-z] [a-z]`)
	// messages has the names of the fields, methods and variables that hold text for people.
	messages = []string{"Error", "Message", "Reason", "Notes", "Title", "Next", "advice", "message"}
)

// TestNoDecisionDependsOnAMessage knows only names and literals, so it finds the usual cases and not all.
func TestNoDecisionDependsOnAMessage(t *testing.T) {
	found := map[string]bool{}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case notProduct.MatchString(file) && d.IsDir():
			return fs.SkipDir
		case notProduct.MatchString(file) || !strings.HasSuffix(file, ".go"):
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, file), nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && contains(fn, readsText) {
				found[strings.TrimPrefix(filepath.ToSlash(filepath.Dir(file)), "cmd/internal/")+"."+fn.Name.Name] = true
			}
		}
		return nil
	}))
	for name := range found {
		if textReaders[name] == "" {
			t.Errorf("%s matches the text of a message: use a typed error or a field", name)
		}
	}
	for name := range textReaders {
		if !found[name] {
			t.Errorf("textReaders lists %s, which matches no message", name)
		}
	}
}

func contains(tree ast.Node, is func(ast.Node) bool) bool {
	for n := range ast.Preorder(tree) {
		if is(n) {
			return true
		}
	}
	return false
}

// readsText reports whether a node searches a message or for words, or compares the text of an error.
func readsText(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		fn, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || !matcher.MatchString(fn.Sel.Name) || isName(fn.X, "slices") || slices.ContainsFunc(n.Args, isLiteral(`"\n"`)) {
			return false
		}
		return slices.ContainsFunc(n.Args, func(arg ast.Expr) bool { return contains(arg, isMessage) })
	case *ast.BinaryExpr:
		isEmpty := isLiteral(`""`)(n.Y) || isName(n.Y, "nil")
		return (n.Op == token.EQL || n.Op == token.NEQ) && !isEmpty && (isErrorText(n.X) || isErrorText(n.Y))
	case *ast.SwitchStmt:
		return isErrorText(n.Tag)
	}
	return false
}

func isMessage(n ast.Node) bool {
	literal, ok := n.(*ast.BasicLit)
	return ok && words.MatchString(literal.Value) || isName(n, messages...)
}

func isErrorText(e ast.Expr) bool {
	if call, ok := e.(*ast.CallExpr); ok {
		e = call.Fun
	}
	field, ok := e.(*ast.SelectorExpr)
	return ok && isName(field.Sel, "Error", "Message")
}

func isName(n ast.Node, names ...string) bool {
	id, ok := n.(*ast.Ident)
	return ok && slices.Contains(names, id.Name)
}

func isLiteral(value string) func(ast.Expr) bool {
	return func(e ast.Expr) bool {
		literal, ok := e.(*ast.BasicLit)
		return ok && literal.Value == value
	}
}
