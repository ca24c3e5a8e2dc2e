package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
)

// This file shuts down a node that the masters have removed.

// errNodeRemoved is the shutdown cause of a removed node.
var errNodeRemoved = errors.New("this node was removed")

// addRemovalWatch adds the part that stops the server when a map lists its node as removed. That is final, so the stored
// map counts too.
func (srv *server) addRemovalWatch() {
	var cancel func()
	srv.Group.Add(rungroup.Part{
		Name: "node removal",
		Start: func(context.Context) error {
			cancel = srv.Subscribe(func(m *chain.Map) {
				if slices.Contains(m.RemovedNodes, srv.network.Self.ID) {
					srv.Shutdown(errNodeRemoved)
				}
			})
			return nil
		},
		Stop: func(context.Context) error { cancel(); return nil },
	})
}

// addRemovalNotice adds a part that delays the stop of the admin listener of a removed node. A command that waits for the removal
// polls the status, and would otherwise only find the port closed.
func addRemovalNotice(group *rungroup.Group, api *operator.Operator) {
	group.Add(rungroup.Part{
		Name:  "removal notice",
		Start: func(context.Context) error { return nil },
		Stop: func(ctx context.Context) error {
			if api.IsRemoved() {
				retry.Pause(ctx, 4*adminapi.PollEvery)
			}
			return nil
		},
	})
}

// deleteNode deletes the files of a removed node whose parts have stopped.
func deleteNode(log *slog.Logger, set *datadir.Set, signals <-chan os.Signal) error {
	node, dirs := set.Record().Node.String(), set.Dirs()
	log.Info("this node was removed from the cluster; deleting its data and secrets", "node", node, "dirs", dirs)
	if err := untilSignal(signals, set.RemoveNode); err != nil {
		return fmt.Errorf("this node was removed from the cluster, but some of its files are left; the next start deletes them: %w", err)
	}
	log.Info("data deleted; this node does not start again, so disable its service", "node", node)
	return nil
}
