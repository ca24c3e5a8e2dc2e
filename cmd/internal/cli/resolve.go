package cli

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

// minIDPrefix is the minimum length of an abbreviated id. A shorter one could be confused with a directory, such as d1.
const minIDPrefix = 4

// StoreNameHelp and NodeNameHelp are paragraphs in the help of the commands that take such an argument.
const (
	StoreNameHelp = "\n\nSTORE is an id from `catena store list`, at least its first 4 digits, a directory, or HOST:DIRECTORY."
	NodeNameHelp  = "\n\nNODE is an id from `catena node list`, at least its first 4 digits, or a host that has only one node."
)

// ResolveStore returns the store that name refers to; see StoreNameHelp. A directory refers to a replaced store only if no other
// store has that directory.
func ResolveStore(st adminapi.Status, name string) (adminapi.Store, error) {
	var found []adminapi.Store
	for _, s := range st.Stores {
		if HasIDPrefix(s.ID, name) || HasDirectory(st, s, name) {
			found = append(found, s)
		}
	}
	isFormer := func(s adminapi.Store) bool { return s.State == "replaced" && !HasIDPrefix(s.ID, name) }
	if current := slices.DeleteFunc(slices.Clone(found), isFormer); len(current) > 0 {
		found = current
	}
	switch len(found) {
	case 0:
		hint := ""
		if slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Path == "" && s.State != "replaced" }) {
			hint = ". The disks of a host that does not respond can only be named by id"
		}
		if _, err := ResolveNode(st, name); err == nil {
			hint = ". That is a host: use `catena node`, or --node with `catena plan drain`"
		}
		return adminapi.Store{}, Usage(fmt.Errorf("no disk %q; see `catena store list`%s", name, hint))
	case 1:
		return found[0], nil
	}
	var names []string
	for _, s := range found {
		names = append(names, StoreName(st, s))
	}
	return adminapi.Store{}, Usage(fmt.Errorf("%q matches several disks: %s; name one by its id", name, strings.Join(names, ", ")))
}

// HasIDPrefix reports whether name is an id or its abbreviation.
func HasIDPrefix(id, name string) bool {
	return len(name) >= minIDPrefix && strings.HasPrefix(id, name)
}

// HasDirectory reports whether name is the directory of a store, with or without its host. A relative path starts at
// the working directory of this process.
func HasDirectory(st adminapi.Status, s adminapi.Store, name string) bool {
	name = strings.TrimPrefix(name, cmp.Or(s.Host, st.Host)+":")
	if s.Path == "" || name == "" {
		return false
	}
	path, _ := filepath.Abs(name) // without a working directory, only the name as given can match
	return s.Path == name || s.Path == path
}

// StoreName returns the abbreviated id of a store and its directory, for messages.
func StoreName(st adminapi.Status, s adminapi.Store) string {
	return fmt.Sprintf("%.8s (%s)", s.ID, status.Location(st, s))
}

// ResolveNode returns the node that name refers to; see NodeNameHelp.
func ResolveNode(st adminapi.Status, name string) (adminapi.Node, error) {
	if len(st.Nodes) == 0 {
		return adminapi.Node{}, Usage(fmt.Errorf("no host %q: this server runs alone, without --listen; `catena store` changes its disks", name))
	}
	var found []adminapi.Node
	var names []string
	for _, n := range st.Nodes {
		if HasIDPrefix(n.ID, name) || n.Host == name {
			found = append(found, n)
			names = append(names, fmt.Sprintf("%.8s (%s at %s, %s)", n.ID, strings.Join(n.Roles, ","), n.Address, status.NodeState(n)))
		}
	}
	switch len(found) {
	case 0:
		return adminapi.Node{}, Usage(fmt.Errorf("no host %q; see `catena node list`", name))
	case 1:
		return found[0], nil
	}
	return adminapi.Node{}, Usage(fmt.Errorf("%q matches several nodes: %s; name one by its id", name, strings.Join(names, ", ")))
}
