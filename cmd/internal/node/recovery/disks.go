package recovery

import (
	"fmt"
	"log/slog"
	"path/filepath"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/wiring"
	"catena/master"
	"catena/master/raftlog"
	"catena/master/state"
	"catena/objectd"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file reads the disks of a stopped node. It opens no file for writing.

// readLogs returns what the node's voters know.
func (cfg Config) readLogs() (master.Logs, error) {
	var dirs []master.Dir
	for _, d := range cfg.Disks {
		if fs, err := raftlog.InDir(readOnlyTree{d.FS}, filepath.Join(d.Dir, datadir.RaftFolder)); err == nil {
			dirs = append(dirs, master.Dir{Store: d.Store, FS: fs})
		}
	}
	// A stored map has only committed changes. So it must win against the entries at and after its index.
	limit := uint64(0)
	if n := cfg.Network; n != nil && n.Map != nil {
		limit = n.Map.Version
	}
	return master.ReadLogs(dirs, limit)
}

// readOnlyTree keeps package raftlog from creating a folder, and from opening a file for writing.
type readOnlyTree struct{ vfs.FS }

func (t readOnlyTree) OpenRW(name string) (vfs.File, error) { return t.Open(name) }

func (readOnlyTree) MkdirAll(dir string) error { return fmt.Errorf("%s has no files", dir) }

// survey returns what the node would answer to a restore if it ran, and the time of its newest replicated write in milliseconds.
func (cfg Config) survey() (out state.Survey, newestMs int64, _ error) {
	out = state.Survey{Missing: cfg.Missing}
	if n := cfg.Network; n != nil {
		out = state.Survey{Node: n.Self, Map: n.Map}
		if !n.Self.Roles.HasAny(chain.RoleStore) {
			return out, 0, nil
		}
	}
	for _, d := range cfg.Disks {
		held, ms, err := d.holdings()
		if err != nil {
			return out, 0, fmt.Errorf("the store in %s cannot be used: %w\nrepair it with `catena store rebuild %s` if it may have the only copy of "+
				"anything; otherwise leave it out, and name it with --gone", d.Dir, err, d.Dir)
		}
		wiring.AddToSurvey(&out, state.Offer{Store: state.NewStore{ID: d.Store, Node: out.Node.ID}}, held)
		newestMs = max(newestMs, ms)
	}
	return out, newestMs, nil
}

// replicatedUntil returns the time of the newest entry of a replica that has not stayed with the head, in milliseconds. A head that
// runs alone may still append entries, and their times would hide that it has missed writes.
func replicatedUntil(id chain.StoreID, h objectd.Holding, applied index.Applied) int64 {
	if h.Config.Position(chain.ReplicaID{Store: id, Incarnation: h.Incarnation}) == 0 {
		return applied.Time
	}
	return h.Last.Time
}

// holdings returns the replicas of a disk, and their latest replicatedUntil. It returns an error if a server could not open the store.
func (d Disk) holdings() (held []objectd.Holding, newestMs int64, err error) {
	folder := filepath.Join(d.Dir, datadir.StoreFolder)
	if _, exists, err := store.Identity(d.FS, folder); err != nil || !exists {
		return nil, 0, err // a start creates an empty store
	}
	cfg := store.Config{FS: d.FS, Dir: folder, StoreID: d.Store, DecodeRows: tablet.DecodeRows, Logger: slog.New(slog.DiscardHandler)}
	cfg.UseCatalog = true
	st, err := store.OpenReadOnly(cfg, "")
	if err != nil {
		return nil, 0, err
	}
	defer st.Close()
	for _, r := range st.Replicas() {
		if r.MayLackRows && len(st.Findings()) > 0 {
			return nil, 0, store.ErrNeedsSalvage
		}
		h := objectd.HoldingOf(r.Recovered)
		held, newestMs = append(held, h), max(newestMs, replicatedUntil(d.Store, h, r.Applied))
	}
	return held, newestMs, nil
}
