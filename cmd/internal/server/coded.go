package server

import (
	"context"
	"fmt"
	"sync"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/config"
	"catena/master"
	"catena/master/state"
	"catena/objectd/store"
)

// This file chooses the layout of a new cluster, and compares the settings for erasure coding with an existing one.

// storeCount returns the number of stores that a node has at its first start.
func storeCount(c config.Config) int {
	if !c.Roles.HasAny(chain.RoleStore) {
		return 0
	}
	return len(c.Dirs)
}

// firstCoding returns the Code, IsStandard and Wish of a cluster that this node founds on equal disks. It decides the first voters,
// which are recorded before the disks are measured. If these then get copies, the masters give up the voters that only a code needs.
func firstCoding(c config.Config) chain.Coding {
	switch {
	case namesCode(c):
		return chain.Coding{Code: c.Coded}
	case len(c.Peers) > 0:
		return chain.Coding{Wish: chain.CodeWish{Nodes: len(c.Peers), Parity: c.Parity}}
	}
	oneHost := make([][4]string, storeCount(c))
	code := state.ChooseCode(oneHost, c.Parity)
	return chain.Coding{Code: code, IsStandard: !code.IsZero()}
}

// namesCode reports whether --coded names a code, or copies.
func namesCode(c config.Config) bool { return c.CodedOff || !c.Coded.IsZero() }

// fitFirstLayout adapts the layout with which the masters create the cluster to the sizes and classes of its stores.
func (srv *server) fitFirstLayout(cfg *master.Config) error {
	stores, err := srv.measureEmpty(cfg.Stores)
	if err != nil {
		return err
	}
	var layout state.LayoutSpec
	if namesCode(srv.Config) {
		layout = state.FirstLayoutWith(stores, cfg.Code)
	} else {
		layout = state.FirstLayout(stores, srv.Config.Parity)
		cfg.Code, cfg.IsStandard = layout.Code, !layout.Code.IsZero()
	}
	cfg.SSDs = layout.SSDs
	if layout.Factor >= state.FactorFor(layout.Code) { // a lower factor grows with the cluster only if it is left unset
		cfg.Factor = layout.Factor
	}
	return nil
}

// measureEmpty describes stores that are still empty.
func (srv *server) measureEmpty(stores []state.NewStore) (out []state.ProposedStore, err error) {
	rec := srv.Identity.Record()
	for _, s := range stores {
		recorded, _ := rec.Find(s.ID)
		usage, err := srv.fs.Usage(recorded.Path)
		if err != nil {
			return nil, fmt.Errorf("measure directory %s: %w", recorded.Path, err)
		}
		capacity := max(store.Capacity(int64(usage.Available)), 1) // 0 would mean unknown
		out = append(out, state.ProposedStore{Domain: s.Domain, Class: s.Class, Capacity: capacity, Device: srv.dirs.get(s.ID).device.number})
	}
	return out, nil
}

// checkFirstCode returns an error if a node cannot found a cluster with its --coded.
func checkFirstCode(c config.Config) error {
	stores := storeCount(c)
	if c.Coded.IsZero() || stores >= c.Coded.Width() {
		return nil
	}
	return fmt.Errorf("--coded %[1]s needs %[2]d stores at the first start, and this node has %[3]d: give it %[2]d data directories, or choose a smaller code\n"+
		"if other hosts bring the stores, start without --coded: hosts with --peers choose a code, and you can run `catena coding enable %[1]s --default` once they have joined",
		c.Coded, c.Coded.Width(), stores)
}

// codingConflict returns a warning if the settings ask for something else than the cluster has, or "".
func codingConflict(c config.Config, has chain.Coding) string {
	switch {
	case c.CodedOff && has.IsDefault:
		return fmt.Sprintf("--coded off has no effect, because the cluster exists and its default is the code %s; "+
			"remove the setting, or run `catena coding enable --default=false`", has.Code)
	case c.Parity > 0 && !has.IsDefault:
		return fmt.Sprintf("EC:%d has no effect, because the cluster keeps copies: it existed before, or began with too few directories; "+
			"`catena coding enable K+%[1]d --default` enables such a code", c.Parity)
	case c.Parity > 0 && c.Parity != has.Code.M:
		return fmt.Sprintf("EC:%d has no effect, because the cluster has the code %s: it existed before, or began with too few directories; "+
			"`catena coding enable K+%[1]d --default` changes the code", c.Parity, has.Code)
	}
	return status.CodedConflict(c.Coded, has)
}

// addCodedCheck adds the part that compares the settings with the first map after the cluster's choice. A conflict does not stop
// the server, because an operator may have changed the cluster's settings since the last start.
func (srv *server) addCodedCheck() {
	var once sync.Once
	check := func(m *chain.Map) {
		if !m.Coding.Wish.IsZero() {
			return
		}
		once.Do(func() {
			if why := codingConflict(srv.Config, m.Coding); why != "" {
				srv.Log.Warn("setting differs from the cluster", "reason", why)
			}
		})
	}
	var cancel func()
	srv.Group.Add(rungroup.Part{
		Name:  "coding",
		Start: func(context.Context) error { cancel = srv.Subscribe(check); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}
