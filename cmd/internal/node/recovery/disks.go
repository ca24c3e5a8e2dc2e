package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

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

// survey returns what the node would answer to a restore if it ran. It sets NewestWrite, Repairable and Incomplete.
func (r *Report) survey(cfg Config) (state.Survey, error) {
	out := state.Survey{Missing: cfg.Missing}
	if n := cfg.Network; n != nil {
		out = state.Survey{Node: n.Self, Map: n.Map}
		if !n.Self.Roles.HasAny(chain.RoleStore) {
			return out, nil
		}
	}
	var newestMs int64
	for _, d := range cfg.Disks {
		c, err := d.read()
		switch {
		case err != nil:
			return out, fmt.Errorf("the store in %s cannot be read: %w\nif its disk is failing, copy the directory to another one; "+
				"if it is lost for good, leave it out, and name it with --gone", d.Dir, err)
		case c.lacksRecords || d.LacksRecords:
			r.Incomplete = append(r.Incomplete, d.Dir)
			continue
		case c.isDamaged:
			r.Repairable = append(r.Repairable, d.Dir)
		}
		wiring.AddToSurvey(&out, state.Offer{Store: state.NewStore{ID: d.Store, Node: out.Node.ID}}, c.held)
		newestMs = max(newestMs, c.newestMs)
	}
	if newestMs > 0 {
		r.NewestWrite = time.UnixMilli(newestMs)
	}
	return out, nil
}

// replicatedUntil returns the time of the newest entry of a replica that has not stayed with the head, in milliseconds. A head that
// runs alone may still append entries, and their times would hide that it has missed writes.
func replicatedUntil(id chain.StoreID, h objectd.Holding, applied index.Applied) int64 {
	if h.Config.Position(chain.ReplicaID{Store: id, Incarnation: h.Incarnation}) == 0 {
		return applied.Time
	}
	return h.Last.Time
}

// contents describes the store of a disk.
type contents struct {
	held []objectd.Holding
	// newestMs is the latest replicatedUntil of the replicas.
	newestMs                int64
	isDamaged, lacksRecords bool
}

// read returns the contents of a disk. It works around damage.
func (d Disk) read() (c contents, err error) {
	folder := filepath.Join(d.Dir, datadir.StoreFolder)
	if _, exists, err := store.Identity(d.FS, folder); !exists && !errors.Is(err, store.ErrDamaged) {
		return c, err // without an error, a start creates an empty store
	}
	cfg := store.Config{FS: d.FS, Dir: folder, StoreID: d.Store, DecodeRows: tablet.DecodeRows, Logger: slog.New(slog.DiscardHandler)}
	cfg.UseCatalog = true
	st, err := store.OpenReadOnly(cfg, "")
	if err != nil {
		return c, err
	}
	defer st.Close()
	c.isDamaged = len(st.Findings()) > 0
	for _, r := range st.Replicas() {
		h := objectd.HoldingOf(r.Recovered)
		c.held = append(c.held, h)
		c.newestMs = max(c.newestMs, replicatedUntil(d.Store, h, r.Applied))
		c.lacksRecords = c.lacksRecords || r.MayLackRows && c.isDamaged
	}
	return c, nil
}
