package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/constant"
	"log"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/tools/go/packages"
)

const mainPackage = "catena/cmd/catena"

// result describes one tree.
type result struct {
	// Strings has the string constants of the binary's own packages.
	Strings []string
	// Documents has the JSON values that the binary writes and reads.
	Documents []document
	// Overlay has the contents, by path, of the files that add the probe to the binary.
	Overlay map[string]string
	// Broken lists the Go names that the work tree lacks or has changed.
	Broken []change
}

// tree has the packages of one source tree.
type tree struct {
	dir string
	// all has the packages by path. binary has those that cmd/catena links, and public those that other programs can import.
	all            map[string]*packages.Package
	binary, public []*packages.Package
}

func main() {
	log.SetFlags(0)
	debug.SetGCPercent(400) // nearly all that is allocated stays in use
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(dirs []string) error {
	trees, results := make([]*tree, len(dirs)), make([]result, len(dirs))
	var g errgroup.Group
	for i, dir := range dirs {
		g.Go(func() error {
			t, err := load(dir)
			if err != nil {
				return fmt.Errorf("load %s: %w", dir, err)
			}
			trees[i], results[i] = t, result{Strings: t.strings(), Documents: t.documents()}
			results[i].Overlay, err = t.overlay()
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i := range len(trees) - 1 {
		results[i].Broken = broken(trees[i:])
	}
	return json.NewEncoder(os.Stdout).Encode(results)
}

func load(dir string) (*tree, error) {
	// The first pass compiles nothing. It spares the second one the test rigs, which are large.
	listed, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedFiles}, "./...")
	if err != nil {
		return nil, err
	}
	isPublic, inBinary := map[string]bool{}, map[string]bool{}
	var roots []*packages.Package
	for _, p := range listed {
		isPublic[p.PkgPath] = p.Name != "main" && len(p.GoFiles) > 0 && !isInternal(p.PkgPath)
		if isPublic[p.PkgPath] || p.PkgPath == mainPackage {
			roots = append(roots, p)
		}
		if p.PkgPath == mainPackage {
			for _, path := range ownPackages(p) {
				inBinary[path] = true
			}
		}
	}
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.LoadSyntax}, ownPackages(roots...)...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(loaded) > 0 {
		return nil, errors.New("the tree does not compile")
	}
	t := &tree{dir: dir, all: map[string]*packages.Package{}}
	for _, p := range loaded {
		t.all[p.PkgPath] = p
		if inBinary[p.PkgPath] {
			t.binary = append(t.binary, p)
		}
		if isPublic[p.PkgPath] {
			t.public = append(t.public, p)
		}
	}
	return t, nil
}

// ownPackages returns the paths of the roots, and of the packages of Catena that they depend on.
func ownPackages(roots ...*packages.Package) (paths []string) {
	for p := range packages.Postorder(roots) {
		if isOwn(p.PkgPath) {
			paths = append(paths, p.PkgPath)
		}
	}
	return paths
}

func isOwn(path string) bool      { return strings.HasPrefix(path, "catena/") }
func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// strings returns the values of all constant expressions that are strings.
func (t *tree) strings() []string {
	found := map[string]bool{}
	for _, p := range t.binary {
		for _, e := range p.TypesInfo.Types {
			if e.Value != nil && e.Value.Kind() == constant.String {
				found[constant.StringVal(e.Value)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
