//go:build census

package objectd

import (
	"catena/chain"
	"catena/objectd/store"
)

// UseStores calls f with each store that works. It lets tests compare the status with what the stores contain.
func (n *Node) UseStores(f func(chain.StoreID, *store.Store) error) error {
	for id, d := range n.disks() {
		if d.hasFailed() {
			continue
		}
		if err := d.use(func() error { return f(id, d.st) }); err != nil {
			return err
		}
	}
	return nil
}
