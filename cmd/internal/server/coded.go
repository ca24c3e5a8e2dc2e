package server

import (
	"context"
	"fmt"
	"sync"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/config"
)

// checkFirstCode returns an error if a node cannot found a cluster with its --coded.
func checkFirstCode(c config.Config) error {
	stores := 0
	if c.Roles.HasAny(chain.RoleStore) {
		stores = len(c.Dirs)
	}
	if c.Coded.IsZero() || stores >= c.Coded.Width() {
		return nil
	}
	return fmt.Errorf("--coded %[1]s needs %[2]d stores at the first start, and this node has %[3]d: give it %[2]d data directories, or choose a smaller code\n"+
		"if other hosts bring the stores, start without --coded, and run `catena coding enable %[1]s --default` once they have joined",
		c.Coded, c.Coded.Width(), stores)
}

// addCodedCheck adds the part that compares --coded with the first map. A conflict does not stop the server, because an
// operator may have changed the cluster's settings since the last start.
func (srv *server) addCodedCheck() {
	var once sync.Once
	check := func(m *chain.Map) {
		once.Do(func() {
			if why := status.CodedConflict(srv.Config.Coded, m.Coding); why != "" {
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
