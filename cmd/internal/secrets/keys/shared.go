package keys

import (
	"errors"
	"fmt"

	"catena/cmd/internal/base/dirfile"
)

// GossipKey returns the first key that encrypts the gossip between nodes, even if k is locked. It does not reveal a cluster secret.
func (k Keys) GossipKey() [32]byte {
	if k.IsLocked() {
		return [32]byte(k.envelope.GossipKey)
	}
	return [32]byte(derive(k.FirstSecret(), "catena gossip key"))
}

// Contradicts reports whether k is open, and the settings have a pair that is neither its own nor a retired one.
func (k Keys) Contradicts(given Pair) bool {
	return !given.IsZero() && !k.IsLocked() && given != k.Pair && !k.HasRetired(given)
}

// CheckGiven returns an error if the settings of a node have another pair than its cluster. With that pair, the node would
// refuse the clients of the others.
func (k Keys) CheckGiven(given Pair) error {
	if !k.Contradicts(given) {
		return nil
	}
	return fmt.Errorf("the admin credentials in the settings (access key %s) differ from the cluster's (access key %s), and all nodes must have the same: "+
		"remove access-key and secret-key from the settings; `catena secrets replace admin-credentials` changes them", given.Access, k.Access)
}

// errNoSharedKeys is returned if a node that shares its cluster has no readable keys. New ones would have another cluster secret.
var errNoSharedKeys = errors.New("no directory has a readable keys file: copy the file " + FileName + " from a directory of another node, " +
	"or run `catena recover --backup FILE DIR...` on a server or master; a cluster of several nodes cannot start without its cluster secret")

// LoadShared is like Load for a node that shares its cluster with others. It neither creates nor replaces keys.
func LoadShared(n Node, fsys dirfile.FS, dirs []string) (Decision, error) {
	d, err := Load(n, fsys, dirs, Pair{}, false)
	if errors.Is(err, ErrNoKeys) {
		return Decision{}, errNoSharedKeys
	}
	return d, err
}
