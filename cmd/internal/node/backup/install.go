package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/pki"
	"catena/master/restore"
	"catena/master/state"
)

// NewNode returns the ids of a node that the backup admits to its cluster. It implements datadir.Config.Join. The node
// never takes the id of an earlier one, which may return.
func (b *Backup) NewNode() (datadir.Membership, error) {
	m := datadir.Membership{Cluster: b.State.Cluster}
	_, _ = rand.Read(m.Node[:]) // never fails
	return m, nil
}

// Install prepares the directories of a node, so that its next start restores the masters. It changes no store and no log.
func (b *Backup) Install(set *datadir.Set) error {
	st := b.State.Clone()
	// Without a network, no stored map shows an upgrade after the backup.
	st.Feature = max(st.Feature, set.Record().FeatureLevel())
	install := b.installCA
	if set.Plan().Fresh {
		install = b.installNode
	}
	if err := install(set); err != nil {
		return err
	}
	if err := writePending(set.FS(), set.Dirs(), st); err != nil {
		return err
	}
	return set.Form()
}

// installNode writes what a new node would get from a join.
func (b *Backup) installNode(set *datadir.Set) error {
	for _, dir := range set.Dirs() {
		if err := errors.Join(keys.Write(set.FS(), dir, b.Keys), network.WriteMap(set.FS(), dir, b.State.Map())); err != nil {
			return fmt.Errorf("directory %s: %w", dir, err)
		}
	}
	if b.CA == nil {
		return nil
	}
	rec := set.Record()
	creds, err := b.CA.Issue(rec.Cluster, transport.Peer{Node: rec.Node, Roles: rec.NodeRoles()})
	if err != nil {
		return err
	}
	return creds.Keep(pki.Disks{Dirs: set.Dirs(), FS: set.FS()})
}

// installCA stores the CA key on an existing node, because it becomes a voter.
func (b *Backup) installCA(set *datadir.Set) error {
	if b.CA == nil {
		return nil
	}
	disks := pki.Disks{Dirs: set.Dirs(), FS: set.FS()}
	creds, err := pki.Load(disks)
	if err == nil {
		err = creds.SetCA(*b.CA)
	}
	if err != nil {
		return fmt.Errorf("restore the CA key: %w", err)
	}
	return creds.Keep(disks)
}

// FindLeader returns the leader of working masters, or nil if no node knows one. It asks the nodes listed in the
// backup and in the maps in dirs.
func (b *Backup) FindLeader(ctx context.Context, dirs []string) (*state.Leader, error) {
	if !b.HasNetwork {
		return nil, nil
	}
	e, err := b.newEndpoint()
	if err != nil {
		return nil, err
	}
	defer e.Close()
	poll := restore.Poll{Backup: b.State.Clone(), Endpoint: e}
	for _, dir := range dirs {
		if m, err := network.ReadMap(dirfile.OS{}, dir, b.State.Cluster); err == nil && m.Version > poll.Backup.Version {
			poll.Backup.Version, poll.Backup.Nodes = m.Version, m.Nodes
		}
	}
	f, err := poll.Ask(ctx)
	if err != nil {
		return nil, err
	}
	return f.Leader(), nil
}

// newEndpoint returns an endpoint that does not listen, with an id that is used only once.
func (b *Backup) newEndpoint() (_ *transport.Endpoint, err error) {
	m, _ := b.NewNode() // never fails
	cfg := transport.Config{Self: transport.Peer{Node: m.Node, Roles: chain.RoleMaster}, Cluster: m.Cluster, Insecure: b.CA == nil}
	if b.CA != nil {
		if cfg.Security, err = b.CA.Issue(m.Cluster, cfg.Self); err != nil {
			return nil, err
		}
	}
	return transport.New(cfg)
}
