package master

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// The offer of a replaced store was forgotten before the store had opened, so that it stayed replaced.
func TestReplacedStoreIsUsedAgainOnceItIsAlive(t *testing.T) {
	longtest.SkipRace(t)
	longtest.Skip(t)
	for name, c := range map[string]struct {
		domain string
		slow   bool
	}{
		"new path, opens at once":            {"elsewhere", false},
		"new path, opens after the election": {"elsewhere", true},
		"its old path":                       {"\x03", false},
	} {
		if testing.Short() && !c.slow {
			continue // each case takes most of a minute with the race detector
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3)
				w.start()
				w.waitFor("full", time.Second, w.full)
				w.stop()
				old := w.disks[2]
				w.disks = w.disks[:2]
				d := w.addDisk(4)
				w.start()
				w.srv.StoreMissing(old.id, "its directory is empty")
				w.srv.Offer(newStore(d.id), old.id)
				w.waitFor("replaced", time.Minute, func() bool { return w.srv.Map().Stores[2].State == chain.StoreReplaced && w.full() })
				w.stop()

				w.disks = append(w.disks, old)
				w.lost[old.id] = true // not open yet
				w.start()
				n := newStore(old.id)
				if c.domain == "elsewhere" {
					n.Domain[3] = c.domain
				}
				if c.slow {
					w.srv.Offer(n, chain.StoreID{})
					time.Sleep(time.Second)
				}
				w.mu.Lock()
				delete(w.lost, old.id)
				w.mu.Unlock()
				w.srv.StoreAlive(old.id, StoreInfo{Incarnation: 1})
				if !c.slow {
					w.srv.Offer(n, chain.StoreID{})
				}
				time.Sleep(15 * time.Minute)
				require.Equal(t, chain.StoreLive, w.srv.Map().Stores[2].State)
				w.stop()
			})
		})
	}
}
