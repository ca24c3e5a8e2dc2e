package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"catena/chain"
	"catena/cmd/internal/identity"
	"catena/cmd/internal/lifecycle"
)

// This file shuts down a node that the masters have removed.

// errNodeRemoved is the shutdown cause of a removed node.
var errNodeRemoved = errors.New("this node was removed")

// addRemovalWatch adds the part that stops the server when a map lists its node as removed. That is final, so the stored
// map counts too.
func (srv *server) addRemovalWatch() {
	var cancel func()
	srv.Group.Add(lifecycle.Part{
		Name: "node removal",
		Start: func(context.Context) error {
			cancel = srv.Subscribe(func(m *chain.Map) {
				if slices.Contains(m.RemovedNodes, srv.network.Self.ID) {
					srv.Shutdown(removalCause(m))
				}
			})
			return nil
		},
		Stop: func(context.Context) error { cancel(); return nil },
	})
}

// errRemovedButKept is the shutdown cause of a removed node that keeps its files.
var errRemovedButKept = errors.New("this node was removed from the cluster, but has kept its data: chains were down, and their last copies may be here; " +
	"once `catena status` on another node shows that all chains serve, erase its directories")

// removalCause returns the shutdown cause of a node that m lists as removed. A node that was away meanwhile still has its replicas.
func removalCause(m *chain.Map) error {
	isLive := func(r chain.ReplicaID) bool {
		return slices.ContainsFunc(m.Stores, func(s chain.Store) bool { return s.ID == r.Store && s.State == chain.StoreLive })
	}
	for _, c := range m.Chains {
		if !slices.ContainsFunc(c.Serving, isLive) {
			return errRemovedButKept
		}
	}
	return errNodeRemoved
}

// deleteNode deletes the files of a removed node whose parts have stopped.
func deleteNode(log *slog.Logger, set *identity.Set, signals <-chan os.Signal) error {
	node, dirs := set.Record().Node.String(), set.Dirs()
	log.Info("this node was removed from the cluster; deleting its data and secrets", "node", node, "dirs", dirs)
	if err := untilSignal(signals, set.RemoveNode); err != nil {
		return fmt.Errorf("this node was removed from the cluster, but some of its files are left; the next start deletes them: %w", err)
	}
	log.Info("data deleted; this node does not start again, so disable its service", "node", node)
	return nil
}
