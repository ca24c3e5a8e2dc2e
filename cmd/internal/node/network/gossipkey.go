package network

import (
	"errors"
	"fmt"

	"catena/cmd/internal/base/dirfile"
)

const (
	gossipFile    = "gossip"
	gossipKeySize = 32
)

func gossipKind() dirfile.Kind { return dirfile.Kind{Name: "gossip", Version: 1} }

func writeGossipKey(fsys dirfile.FS, dir string, key [gossipKeySize]byte) error {
	return dirfile.Write(fsys, dir, gossipFile, gossipKind(), key[:], 0o600)
}

// loadGossipKey returns the gossip key of a node without the root keys, and copies it to the directories that lack it.
func loadGossipKey(fsys dirfile.FS, dirs []string) (key [gossipKeySize]byte, err error) {
	var lacking []string
	var errs []error
	for _, dir := range dirs {
		_, body, err := dirfile.Read(fsys, dir, gossipFile, gossipKind())
		if err == nil && len(body) == len(key) {
			key = [gossipKeySize]byte(body)
		} else {
			lacking, errs = append(lacking, dir), append(errs, err)
		}
	}
	if len(lacking) == len(dirs) {
		return key, errors.Join(fmt.Errorf("no directory has a readable file %s: copy it from another node with only the role objectd, or join as a new node", gossipFile), errors.Join(errs...))
	}
	for _, dir := range lacking {
		_ = writeGossipKey(fsys, dir, key) // one copy is enough, and the next start tries again
	}
	return key, nil
}
