package server

import (
	"context"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/config"
	"catena/objectd/expiry"
)

// This file relates the settings of a gateway that has just started to those of its cluster.

const (
	// settingsRetry is the pause after an attempt that has failed.
	settingsRetry = 2 * time.Second
	// maxComparisons limits the attempts to reach all nodes. `catena status` compares the others later.
	maxComparisons = 5
)

// addClusterSettings adds the part that stores --upload-expiry in the cluster, and logs the settings in which hosts differ.
// It follows the gateway, which waits for the keys and the map.
func (srv *server) addClusterSettings() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	srv.Group.Add(rungroup.Part{
		Name: "settings",
		Start: func(context.Context) error {
			running.Go(func() { srv.storeUploadRule(ctx) })
			if srv.network != nil {
				running.Go(func() { srv.logSettingDifferences(ctx) })
			}
			return nil
		},
		Stop: func(context.Context) error { cancel(); running.Wait(); return nil },
	})
}

func (srv *server) logSettingDifferences(ctx context.Context) {
	settings, isComplete := srv.API.CompareSettings(ctx)
	for tries := 1; !isComplete && len(settings.Differences) == 0 && tries < maxComparisons && retry.Pause(ctx, settingsRetry); tries++ {
		settings, isComplete = srv.API.CompareSettings(ctx)
	}
	for _, s := range settings.Differences {
		srv.Log.Warn("hosts differ in a setting that protects data", "setting", s.Name, "values", status.SettingValuesText(s), "risk", s.Risk)
	}
}

// storeUploadRule retries until the cluster has the rule that this start asks for.
func (srv *server) storeUploadRule(ctx context.Context) {
	own := srv.Config.UploadExpiry
	if !srv.AccountsAllowed() && own.IsSet {
		srv.Log.Warn("upload-expiry has no effect until `catena upgrade` has run")
	}
	hasWarned := false
	for isAlive := true; isAlive; isAlive = retry.Pause(ctx, settingsRetry) {
		k := srv.Keys.Current()
		if !srv.AccountsAllowed() || k.IsZero() || k.IsLocked() {
			continue
		}
		var self chain.NodeID
		if srv.network != nil {
			self = srv.network.Self.ID
		}
		rule, err := expiry.NewUploads(srv.Client).UpdateRule(ctx, func(old expiry.UploadRule) expiry.UploadRule {
			return nextUploadRule(old, own, self, k.UploadExpiry)
		})
		if err == nil {
			if rule.IdleMs > 0 {
				srv.Log.Info("the cluster aborts multipart uploads without activity", "upload_expiry", rule.Idle().String())
			}
			return
		}
		if own.IsSet && !hasWarned && ctx.Err() == nil {
			srv.Log.Warn("cannot store upload-expiry in the cluster yet; retrying", "err", err)
			hasWarned = true
		}
	}
}

// nextUploadRule returns the cluster's rule after the start of a node. A node without the setting leaves that of another node
// alone, but withdraws its own. A server has the zero id until it gets a network, and it is the only node until then.
func nextUploadRule(old expiry.UploadRule, own config.OptionalDuration, self chain.NodeID, byDefault time.Duration) expiry.UploadRule {
	switch {
	case own.IsSet:
		return expiry.UploadRule{IdleMs: own.Milliseconds(), SetBy: self.String()}
	case old.SetBy == "", old.SetBy == self.String(), old.SetBy == chain.NodeID{}.String(), self.IsZero():
		return expiry.UploadRule{IdleMs: byDefault.Milliseconds()}
	}
	return old
}
