package keys

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"

	"catena/cmd/internal/dirfile"
)

// GossipKey returns the key that encrypts the gossip between nodes. It does not reveal the cluster secret.
func (k Keys) GossipKey() [32]byte {
	mac := hmac.New(sha256.New, k.ClusterSecret[:])
	mac.Write([]byte("catena gossip key"))
	return [32]byte(mac.Sum(nil))
}

// CheckGiven returns an error if the settings of a node have another pair than its cluster. With that pair, the node would
// refuse the clients of the others.
func (k Keys) CheckGiven(given Pair) error {
	if given.IsZero() || given == k.Pair {
		return nil
	}
	return fmt.Errorf("the keys in the settings (access key %s) differ from the cluster's (access key %s), and all nodes must have the same: "+
		"remove access-key and secret-key from the settings", given.Access, k.Access)
}

// errNoSharedKeys is returned if a node that shares its cluster has no readable keys. New ones would have another cluster secret.
var errNoSharedKeys = errors.New("no directory has a readable keys file: copy the file " + FileName + " from a directory of another node, " +
	"or run `catena restore BACKUP DIR...` on a server or master; a cluster of several nodes cannot get a new master key")

// LoadShared is like Load for a node that shares its cluster with others. It neither creates nor replaces keys.
func LoadShared(n Node, fsys dirfile.FS, dirs []string, given Pair) (Decision, error) {
	d, err := Load(n, fsys, dirs, Pair{}, false)
	if errors.Is(err, ErrNoKeys) {
		return Decision{}, errNoSharedKeys
	}
	if err != nil {
		return Decision{}, err
	}
	return d, d.Keys.CheckGiven(given)
}
