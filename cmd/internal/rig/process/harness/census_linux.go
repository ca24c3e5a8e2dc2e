package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"catena/chain"
	"catena/cmd/internal/node/census"
	"catena/cmd/internal/rig/replicas"
)

// CensusTag is the build tag with which the daemon lists the chunks in its stores.
const CensusTag = "census"

// Snapshot lists the chunks of the running nodes, with their newest map. known is the map of an earlier snapshot, or nil.
// The binary needs the build tag CensusTag.
//
// It does not touch the stores in lost, because a failed read would help a node to notice the loss.
func (c *Cluster) Snapshot(ctx context.Context, known *chain.Map, lost []string) (*replicas.Snapshot, error) {
	s := &replicas.Snapshot{Map: known}
	for _, n := range c.Select((*Node).HasStore) {
		if err := n.addToSnapshot(ctx, s, lost); err != nil {
			return nil, fmt.Errorf("harness: list the chunks of %s, which needs the build tag %s: %w", n.Name, CensusTag, err)
		}
	}
	if s.Map == nil {
		return nil, errors.New("harness: no node has a map")
	}
	return s, nil
}

func (n *Node) addToSnapshot(ctx context.Context, s *replicas.Snapshot, lost []string) error {
	p, err := n.running()
	if err != nil {
		return err
	}
	query := url.Values{"skip": lost}
	if s.Map != nil {
		query.Set("known", strconv.FormatUint(s.Map.Version, 10))
	}
	code, body, err := p.AdminGet(ctx, census.Path+"?"+query.Encode())
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return fmt.Errorf("status %d: %s", code, body)
	}
	return s.Merge([]byte(body))
}

// snapshotStopped is like Snapshot for nodes that are down.
func (c *Cluster) snapshotStopped(m *chain.Map) (*replicas.Snapshot, error) {
	stores, err := openStores(m, c.Nodes...)
	if err != nil {
		return nil, err
	}
	s, err := stores.Snapshot()
	return s, errors.Join(err, stores.Close())
}
