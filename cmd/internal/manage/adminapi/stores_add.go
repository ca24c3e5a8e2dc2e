package adminapi

import (
	"fmt"
	"path/filepath"
	"strings"
	"unicode"

	"catena/chain"
)

// OpAddStore creates a store in an empty directory of a running node.
var OpAddStore = declare[AddStoreRequest, AddStoreResponse](Route{Path: "/v1/stores/add"})

// maxPath limits the length of a directory's path, in bytes.
const maxPath = 1024

// IsClass reports whether name is a class of disks, or empty.
func IsClass(name string) bool { return name == "" || name == chain.ClassSSD || name == chain.ClassHDD }

// AddStoreRequest is the body of POST /v1/stores/add.
type AddStoreRequest struct {
	// Dir is an absolute path on the node's host.
	Dir string `json:"dir"`
	// Node is the node that gets the store. The default is the node of Replaces, or else the one that gets the request.
	Node chain.NodeID `json:"node,omitzero"`
	// Replaces is a store of that node whose place the new one takes.
	Replaces chain.StoreID `json:"replaces,omitzero"`
	// Class is ssd or hdd. By default, the kernel decides.
	Class string `json:"class,omitempty"`
	// IgnoreMounts uses the directory even if its disk appears to be unmounted, or to be mounted over a store.
	IgnoreMounts bool `json:"ignore_mounts,omitempty"`
}

// AddStoreResponse is the response to an AddStoreRequest.
type AddStoreResponse struct {
	Store chain.StoreID `json:"store"`
	Host  string        `json:"host"`
	Dir   string        `json:"dir"`
	// Replaced is the failed or absent store that the new one has replaced.
	Replaced chain.StoreID `json:"replaced,omitzero"`
	// Removing is the working store that the masters now drain, and then remove.
	Removing chain.StoreID `json:"removing,omitzero"`
	// Notes are sentences about what is left to do.
	Notes []string `json:"notes,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r AddStoreRequest) Validate() error {
	switch {
	case !filepath.IsAbs(r.Dir) || len(r.Dir) > maxPath || strings.ContainsFunc(r.Dir, unicode.IsControl):
		return fmt.Errorf("directory %.100q: want an absolute path of at most %d bytes, without control characters", r.Dir, maxPath)
	case !IsClass(r.Class):
		return fmt.Errorf("unknown class %.20q: want %s or %s", r.Class, chain.ClassSSD, chain.ClassHDD)
	}
	return nil
}
