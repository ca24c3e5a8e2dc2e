package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// root is the module's root, seen from this package.
const root = "../../../.."

// pure lists the packages that run in simulators. What they do depends only on their input, so they
// must not use the clock, the disk, the network or a log.
var pure = []string{"chain", "chain/index", "chain/data", "chain/coded", "chain/codec", "chain/lifecycle", "chain/mapcodec", "chain/tablet", "chain/wire", "master/state", "master/state/internal/balance", "master/state/internal/reports", "s3api/cors", "s3api/edge/head", "s3api/policy", "s3api/route", "s3api/s3err", "s3api/website"}

// impure lists the standard packages that a pure package must not import.
var impure = []string{"os", "net", "time", "log", "log/slog", "net/http", "crypto/rand", "math/rand", "math/rand/v2", "sync", "context", "syscall"}

// separate lists the top-level packages that must not import each other. Each declares the
// interfaces that it needs with types of package chain, and cmd connects them.
var separate = []string{"s3api", "objectd", "master"}

// storeLayers lists the layers of the store, and the lower ones that each may import. They import
// nothing else from objectd/store.
var storeLayers = map[string][]string{
	"storeerr": nil,
	"format":   {"storeerr"},
	"segment":  {"format", "storeerr"},
	"wal":      {"segment", "format", "storeerr"},
	"space":    {"segment", "format", "storeerr"},
	"rows":     {"format", "storeerr"},

	"openchunk": {"wal", "space", "segment", "format", "storeerr"},
	"counts":    {"rows", "space", "segment", "storeerr"},
	"damage":    {"wal", "segment", "storeerr"},
	"identity":  {"segment", "format", "storeerr"},
	"logend":    {"storeerr"},
	"directory": {"identity", "logend", "storeerr"},
}

// topLevel lists the files and folders that the module's root may have.
var topLevel = []string{".ci", "CONTRIBUTING.md", "LICENSE", "README.md", "bench", "chain", "cmd", "deploy", "dist", "docs", "go.mod", "go.sum", "master", "objectd", "s3api"}

// imports returns the imports of each package folder, without those of its tests.
func imports(t *testing.T) map[string][]string {
	t.Helper()
	got := map[string][]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() {
			if path != root && (strings.HasPrefix(name, ".") || name == "testdata") {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, filepath.Dir(path))
		if err != nil {
			return err
		}
		pkg := filepath.ToSlash(rel)
		got[pkg] = append(got[pkg], importPaths(t, f.Imports)...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func top(path string) string {
	first, _, _ := strings.Cut(path, "/")
	return first
}

// TestListedNamesExist finds misspelt names in the lists above, which would disable a check.
func TestListedNamesExist(t *testing.T) {
	all := imports(t)
	for _, pkg := range pure {
		if _, ok := all[pkg]; !ok {
			t.Errorf("pure lists %s, which is not a package", pkg)
		}
	}
	for _, name := range separate {
		if _, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Errorf("separate lists %s, which does not exist", name)
		}
	}
	if out, err := exec.Command("go", append([]string{"list", "-find"}, impure...)...).CombinedOutput(); err != nil {
		t.Errorf("impure lists a package that is not in the standard library: %s", out)
	}
}

func TestPurePackagesImportOnlyPurePackages(t *testing.T) {
	all := imports(t)
	for _, pkg := range pure {
		for _, imp := range all[pkg] {
			if slices.Contains(impure, imp) {
				t.Errorf("%s imports %s: a pure package gets time, random numbers and I/O only from its events, so that a simulator can replay it", pkg, imp)
			}
			if rest, ok := strings.CutPrefix(imp, "catena/"); ok && !slices.Contains(pure, rest) {
				t.Errorf("%s imports %s, which is not pure", pkg, imp)
			}
		}
	}
}

// TestOnlyTheTransportIsImpureBelowChain also keeps the transport ignorant of what it carries.
func TestOnlyTheTransportIsImpureBelowChain(t *testing.T) {
	const transport = "chain/transport"
	parts := []string{transport, transport + "/ticks", transport + "/retry", transport + "/workers", transport + "/hugepages"}
	for pkg, imps := range imports(t) {
		// The names of packages for tests end in "test".
		if top(pkg) != "chain" || strings.HasSuffix(pkg, "test") || strings.Contains(pkg, "test/") {
			continue
		}
		isTransport := slices.Contains(parts, pkg)
		for _, imp := range imps {
			rest, isOurs := strings.CutPrefix(imp, "catena/")
			if isTransport && isOurs && rest != "chain" && !slices.Contains(parts, rest) {
				t.Errorf("%s imports %s: it must not know what it carries", pkg, imp)
			}
			if !isTransport && (slices.Contains(impure, imp) || slices.Contains(parts, rest)) {
				t.Errorf("%s imports %s: below chain, only %s may do I/O", pkg, imp, transport)
			}
		}
	}
}

func TestImportsBetweenTopLevelPackages(t *testing.T) {
	for pkg, imps := range imports(t) {
		for _, imp := range imps {
			rest, ok := strings.CutPrefix(imp, "catena/")
			if !ok {
				continue
			}
			from, to := top(pkg), top(rest)
			if from != to && slices.Contains(separate, from) && slices.Contains(separate, to) {
				t.Errorf("%s imports %s: %s and %s must not import each other, cmd connects them through interfaces", pkg, imp, from, to)
			}
			if to == "cmd" && from != "cmd" {
				t.Errorf("%s imports %s: only packages in cmd may import cmd", pkg, imp)
			}
			if from == "chain" && to != "chain" {
				t.Errorf("%s imports %s: chain must not import other packages of this module", pkg, imp)
			}
		}
	}
}

func TestStoreLayersImportOnlyLowerOnes(t *testing.T) {
	const dir = "objectd/store/internal/"
	all := imports(t)
	for layer, lower := range storeLayers {
		imps, ok := all[dir+layer]
		if !ok {
			t.Errorf("storeLayers lists %s, which is not a package", layer)
		}
		for _, imp := range imps {
			rest, ok := strings.CutPrefix(imp, "catena/objectd/store")
			if ok && !slices.Contains(lower, strings.TrimPrefix(rest, "/internal/")) {
				t.Errorf("%s%s imports %s, which is not below it", dir, layer, imp)
			}
		}
	}
	for pkg := range all {
		if layer, ok := strings.CutPrefix(pkg, dir); ok {
			if _, ok := storeLayers[layer]; !ok {
				t.Errorf("storeLayers does not list %s", pkg)
			}
		}
	}
}

func TestEveryPackageHasADocFile(t *testing.T) {
	for pkg := range imports(t) {
		if _, err := os.Stat(filepath.Join(root, pkg, "doc.go")); err != nil {
			t.Errorf("%s has no doc.go", pkg)
		}
	}
}

func TestTopLevelFolders(t *testing.T) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, ".git") || !e.IsDir() && strings.HasPrefix(name, ".") {
			continue
		}
		if e.IsDir() && !slices.Contains(topLevel, name) && !dataDir(name) {
			t.Errorf("folder %s is not in topLevel: %v", name, topLevel)
		}
	}
}

// dataDir reports whether name is a data directory, which the README's first command creates.
func dataDir(name string) bool {
	_, err := os.Stat(filepath.Join(root, name, "identity"))
	return err == nil || len(name) == 2 && name[0] == 'd'
}

func importPaths(t *testing.T, specs []*ast.ImportSpec) []string {
	t.Helper()
	var paths []string
	for _, s := range specs {
		p, err := strconv.Unquote(s.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, p)
	}
	return paths
}
