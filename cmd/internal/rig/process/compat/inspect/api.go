package main

import (
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// A change is an incompatible change of an exported name.
type change struct {
	// Name is X or T.X, and empty for the whole package.
	Package, Name, Message string
	// Type is the type of a member or constant, if it has one.
	Type string
	// Released is set if a later release has already changed the name, in a way that cannot be undone.
	Released bool
}

// mayChangeValue matches the constants for limits and for the newest level.
var mayChangeValue = regexp.MustCompile(`^(Max|Min)[A-Z]|Limit$|^Newest(Feature|Level)$`)

// broken returns the changes from the first tree to the last. Those in between are releases.
func broken(trees []*tree) []change {
	old, last := trees[0], len(trees)-1
	changes := compare(old, trees[last])
	for _, later := range trees[1:last] {
		released := compare(old, later)
		for i, c := range changes {
			changes[i].Released = c.Released || slices.ContainsFunc(released, func(r change) bool {
				return r.Package == c.Package && (r.Name == c.Name || r.Name == "" || strings.HasPrefix(c.Name, r.Name+"."))
			})
		}
	}
	return changes
}

func compare(old, now *tree) (changes []change) {
	for _, p := range old.public {
		q := now.all[p.PkgPath]
		if q == nil {
			changes = append(changes, change{Package: p.PkgPath, Message: "package removed"})
			continue
		}
		for _, c := range append(diff(p.Types, q.Types), diffAliased(p, q)...) {
			isLimit := strings.HasPrefix(c.Message, "value changed") && mayChangeValue.MatchString(c.Name)
			isReportedElsewhere := (strings.HasPrefix(c.Name, "./") || isOwn(c.Name)) && !isInternal(c.Name)
			if !isLimit && !isReportedElsewhere && !now.isRenaming(q.Types, c.Message) {
				c.Package, c.Type = p.PkgPath, typeOf(p.Types, c.Name)
				changes = append(changes, c)
			}
		}
	}
	return changes
}

func typeOf(p *types.Package, name string) string {
	if c, ok := p.Scope().Lookup(name).(*types.Const); ok {
		return types.TypeString(c.Type(), types.RelativeTo(p))
	}
	typ, _, _ := strings.Cut(name, ".")
	return typ
}

func diff(old, now *types.Package) (changes []change) {
	for _, c := range apidiff.Changes(old, now).Changes {
		if name, message, _ := strings.Cut(c.Message, ": "); !c.Compatible {
			name, _, _ = strings.Cut(name, ",") // "T.M, method set of *U"
			changes = append(changes, change{Name: strings.NewReplacer("(*", "", ")", "").Replace(name), Message: message})
		}
	}
	return changes
}

// diffAliased compares the members of types that a package exports through aliases. apidiff compares only the names of
// types from other packages, which may be internal.
func diffAliased(old, now *packages.Package) (changes []change) {
	for _, name := range old.Types.Scope().Names() {
		a, b := target(old.Types, name), target(now.Types, name)
		if a == nil || b == nil || b.Pkg() == now.Types || a.Pkg().Path() == b.Pkg().Path() && !isInternal(b.Pkg().Path()) {
			continue
		}
		// apidiff pairs types by name, so the type needs its old one. Insert does nothing if the name exists.
		b.Pkg().Scope().Insert(types.NewTypeName(b.Pos(), b.Pkg(), a.Name(), b.Type()))
		for _, c := range diff(a.Pkg(), b.Pkg()) {
			if member, ok := strings.CutPrefix(c.Name, a.Name()); ok && (member == "" || member[0] == '.') {
				changes = append(changes, change{Name: name + member, Message: c.Message})
			}
		}
	}
	return changes
}

// target returns the declaration of the type that an exported name stands for, or nil.
func target(p *types.Package, name string) *types.TypeName {
	if obj, ok := p.Scope().Lookup(name).(*types.TypeName); ok && obj.Exported() {
		if named, ok := types.Unalias(obj.Type()).(*types.Named); ok && named.Obj().Pkg() != nil {
			return named.Obj()
		}
	}
	return nil
}

var (
	typeChange = regexp.MustCompile(`^changed from (.+) to (.+)$`)
	typeName   = regexp.MustCompile(`(?:(catena/[\w/]+)\.)?\b([A-Z]\w*)`)
)

// isRenaming reports whether the two types in a message of apidiff are the same in this tree. apidiff does not
// know that the old name of a type in another package has become an alias.
func (t *tree) isRenaming(p *types.Package, message string) bool {
	hasAlias := false
	resolve := func(text string) string {
		return typeName.ReplaceAllStringFunc(text, func(name string) string {
			m, in := typeName.FindStringSubmatch(name), p
			if other := t.all[m[1]]; other != nil {
				in = other.Types
			}
			if obj := target(in, m[2]); obj != nil && (m[1] == "" || m[1] == in.Path()) {
				hasAlias = hasAlias || obj.Pkg() != in || obj.Name() != m[2]
				return obj.Pkg().Path() + "." + obj.Name()
			}
			return name
		})
	}
	m := typeChange.FindStringSubmatch(message)
	return m != nil && resolve(m[1]) == resolve(m[2]) && hasAlias
}
