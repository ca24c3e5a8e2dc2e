package main

import (
	_ "embed"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

//go:embed testdata/probe.go
var probeSource string

// overlay returns the files that pass the binary's root command and its registry of metrics through the probe.
func (t *tree) overlay() (map[string]string, error) {
	files := map[string]string{filepath.Join(t.dir, "cmd/internal/compatprobe/probe.go"): probeSource}
	hooks := map[string]bool{}
	for _, p := range t.binary {
		for _, file := range p.Syntax {
			wrapped := findHooks(p, file)
			if len(wrapped) == 0 {
				continue
			}
			pos := p.Fset.File(file.Pos())
			source, err := os.ReadFile(pos.Name())
			if err != nil {
				return nil, err
			}
			at := pos.Offset(file.Name.End())
			text := string(source[:at]) + `; import "catena/cmd/internal/compatprobe"`
			for _, w := range wrapped {
				from, to := pos.Offset(w.expr.Pos()), pos.Offset(w.expr.End())
				text += fmt.Sprintf("%scompatprobe.%s(%s)", source[at:from], w.hook, source[from:to])
				at, hooks[w.hook] = to, true
			}
			files[pos.Name()] = text + string(source[at:])
		}
	}
	if len(hooks) != 2 {
		return nil, fmt.Errorf("%s: want calls of cobra's Execute and of prometheus.NewRegistry below cmd, found only %v", t.dir, hooks)
	}
	return files, nil
}

// A wrap passes an expression through a function of the probe.
type wrap struct {
	expr ast.Expr
	hook string
}

func findHooks(p *packages.Package, file *ast.File) (wraps []wrap) {
	if !strings.HasPrefix(p.PkgPath, "catena/cmd/") {
		return nil
	}
	for n := range ast.Preorder(file) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}
		switch f, _ := typeutil.Callee(p.TypesInfo, call).(*types.Func); {
		case f == nil:
		case strings.HasPrefix(f.FullName(), "(*github.com/spf13/cobra.Command).Execute"):
			wraps = append(wraps, wrap{call.Fun.(*ast.SelectorExpr).X, "Command"})
		case f.FullName() == "github.com/prometheus/client_golang/prometheus.NewRegistry":
			wraps = append(wraps, wrap{call, "Registry"})
		}
	}
	return wraps
}
