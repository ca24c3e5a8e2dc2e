package network

import (
	"fmt"

	"catena/cmd/internal/secrets/pki"
)

// FileNames returns the names of the files that this package keeps in each directory.
func FileNames() []string { return []string{mapFile, gossipFile, pki.FileName} }

// FillDir writes the map, the credentials and the gossip key to a directory that is being added.
func (n *Node) FillDir(dir string) error {
	fsys := n.cfg.Identity.FS()
	if err := n.maps.copyTo(dir); err != nil {
		return fmt.Errorf("store map: %w", err)
	}
	if !HasKeys(n.Self.Roles) {
		if err := writeGossipKey(fsys, dir, n.gossipKey); err != nil {
			return fmt.Errorf("store gossip key: %w", err)
		}
	}
	if n.creds == nil {
		return nil
	}
	return n.creds.CopyTo(fsys, dir)
}

// FollowDirs sends later maps and credentials to the directories that the node has now. It does not wait for a disk.
func (n *Node) FollowDirs() {
	n.following.Lock()
	defer n.following.Unlock()
	dirs := n.cfg.Identity.Dirs()
	n.maps.setDirs(dirs)
	if n.creds != nil {
		n.creds.SetDirs(dirs)
	}
}
