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

// AddStoreRequest is the body of POST /v1/stores/add. A node creates a store in an empty or missing directory, and uses it at later starts
// too. A store that has failed or is absent is replaced at once, if the request names it or its directory. A store that works is drained and
// then removed, which needs feature level 9. A 409 says why the directory cannot be used, for example because a replacement is too small.
type AddStoreRequest struct {
	Dir          string        `json:"dir"`                     // absolute path on the node's host
	Node         chain.NodeID  `json:"node,omitzero"`           // id of the node; by default that of `replaces`, or else the one that gets the request
	Replaces     chain.StoreID `json:"replaces,omitzero"`       // id of a store of that node
	Class        string        `json:"class,omitempty"`         // `ssd` or `hdd`; by default what the kernel says
	IgnoreMounts bool          `json:"ignore_mounts,omitempty"` // use the directory even if its disk appears to be unmounted, or to be mounted over a store
}

// AddStoreResponse is the response to an AddStoreRequest.
type AddStoreResponse struct {
	Store    chain.StoreID `json:"store"`             // id of the new store
	Host     string        `json:"host"`              // its host
	Dir      string        `json:"dir"`               // its directory
	Replaced chain.StoreID `json:"replaced,omitzero"` // the failed or absent store that it has replaced
	Removing chain.StoreID `json:"removing,omitzero"` // the working store that is now drained, and then removed
	Notes    []string      `json:"notes,omitempty"`   // sentences about what is left to do
	// Layout compares the layouts on the disks with the new one; omitted if the masters do not know its space within seconds.
	Layout *LayoutAdvice `json:"layout,omitempty"`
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
