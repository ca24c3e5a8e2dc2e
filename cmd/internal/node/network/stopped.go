package network

import (
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/pki"
)

// Stopped lets a command call other nodes in the name of a node that does not run.
type Stopped struct {
	// Endpoint does not listen. The caller closes it.
	Endpoint *transport.Endpoint
	// Map is the newest stored one, or nil.
	Map *chain.Map
	// Credentials is nil with --insecure-dev.
	Credentials *pki.Credentials
}

// OpenStopped reads the map and the credentials in a node's directories. It changes nothing.
func OpenStopped(rec datadir.Record, dirs []string) (s Stopped, err error) {
	for _, dir := range dirs {
		if m, err := ReadMap(dirfile.OS{}, dir, rec.Cluster); err == nil && (s.Map == nil || m.Version > s.Map.Version) {
			s.Map = m
		}
	}
	cfg := transport.Config{Self: transport.Peer{Node: rec.Node, Roles: rec.NodeRoles()}, Cluster: rec.Cluster}
	switch s.Credentials, err = pki.Load(pki.Disks{Dirs: dirs}); {
	case errors.Is(err, pki.ErrNoCredentials):
		cfg.Insecure = true
	case err != nil:
		return s, err
	case s.Credentials.NeedsToken():
		return s, fmt.Errorf("the certificate of this node expired at %s, and it lacks the CA key: use a host that had a voter, or add --backup; "+
			"`catena export` needs neither", s.Credentials.Expiry().UTC())
	default:
		s.Credentials.Follow(s.Map)
		cfg.Security = s.Credentials
	}
	s.Endpoint, err = transport.New(cfg)
	return s, err
}
