package network

import (
	"context"
	"errors"
	"fmt"

	"catena/chain/transport"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/pki"
)

// CheckRecord returns an error if the settings do not fit the node that the directories belong to.
func CheckRecord(c config.Config, r datadir.Record) error {
	switch {
	case r.Shared && !c.HasNetwork():
		return fmt.Errorf("the directories belong to cluster %s, which has other nodes, so this one cannot run alone: start it with --listen ADDRESS", r.Cluster)
	case !r.Shared && len(c.Join) > 0:
		return fmt.Errorf("cannot join: the directories belong to another cluster, %s, which has only this node; "+
			"join with empty directories, or remove --join to serve that cluster", r.Cluster)
	}
	return nil
}

// loadCredentials returns the node's credentials, which every directory has afterwards. They are nil with --insecure-dev. The
// first start of a founder with a network creates them.
func (cfg Config) loadCredentials(ctx context.Context) (*pki.Credentials, error) {
	rec := cfg.Identity.Record()
	self := transport.Peer{Node: rec.Node, Roles: rec.NodeRoles()}
	disks := pki.Disks{Dirs: cfg.Identity.Dirs(), FS: cfg.Identity.FS(), Logger: cfg.Log}
	creds, err := pki.Load(disks)
	switch none := errors.Is(err, pki.ErrNoCredentials); {
	case cfg.Settings.InsecureDev && none:
		return nil, nil
	case cfg.Settings.InsecureDev:
		return nil, errors.New("this node has credentials, so its cluster uses TLS: remove --insecure-dev")
	case none && rec.Shared:
		return nil, fmt.Errorf("%w: if the cluster was created with --insecure-dev, give that flag; "+
			"otherwise bring back the file %s, or join as a new node with empty directories", err, pki.FileName)
	case none:
		creds, err = pki.Found(rec.Cluster, self)
	}
	if err != nil {
		return nil, err
	}
	if creds.Cluster() != rec.Cluster || creds.Self() != self {
		return nil, fmt.Errorf("the credentials belong to node %s of cluster %s, but the directories to node %s of cluster %s", creds.Self().Node, creds.Cluster(), rec.Node, rec.Cluster)
	}
	if err := cfg.useToken(ctx, creds); err != nil {
		return nil, err
	}
	return creds, creds.Keep(disks)
}

// useToken replaces an expired certificate. Otherwise it only checks that the token is not from another cluster, because the
// command line of a node stays the same long after its token has expired.
func (cfg Config) useToken(ctx context.Context, creds *pki.Credentials) error {
	c := cfg.Settings
	if token, err := pki.ParseToken(c.JoinToken); err == nil {
		if err := (pki.JoinConfig{Address: c.Seeds()[0], Roles: c.Roles, Token: token, Previous: creds}).Validate(); err != nil {
			return fmt.Errorf("cannot join: %w; join with empty directories, or remove the token to stay in that cluster", err)
		}
	}
	if !creds.NeedsToken() {
		return nil
	}
	const advice = "run `catena token create` on a host of the cluster, and start with --join TOKEN@HOST"
	if !CanJoin(c) && c.JoinSecret == "" {
		return fmt.Errorf("the certificate of this node expired at %s: %s", creds.Expiry().UTC(), advice)
	}
	if _, err := join(ctx, c, creds, cfg.Log); err != nil {
		return fmt.Errorf("replace the expired certificate of this node: %w; %s", err, advice)
	}
	return nil
}
